import { DATAGRAM_BYTES } from './format.ts';
import { DNS_LIMITS } from './limits.ts';

const SECOND_MS = 1000;

/** Rate limit for UDP answers: the bytes that each address may still get in this second. */
export class DnsBudget {
  readonly #spent = new Map<string, number>();
  readonly #ownHost: string;
  #endsMs = 0;

  /** `ownHost`: the IP at which the server listens. */
  constructor(ownHost: string) {
    this.#ownHost = ownHost;
  }

  /** The longest answer that this address may get now. */
  bytesAllowed(host: string, nowMs: number): number {
    if (this.#isLocal(host)) return DATAGRAM_BYTES;
    if (nowMs >= this.#endsMs) {
      this.#spent.clear();
      this.#endsMs = nowMs + SECOND_MS;
    }
    const spent = this.#spent.get(host);
    if (spent === undefined && this.#spent.size >= DNS_LIMITS.addresses) return 0;
    // Allow a full-size answer or none. A client that got a shortened answer would conclude that the omitted instances
    // are gone.
    return (spent ?? 0) + DNS_LIMITS.remoteAnswerBytes <= DNS_LIMITS.bytesPerSecond ? DNS_LIMITS.remoteAnswerBytes : 0;
  }

  spend(host: string, bytes: number): void {
    const spent = this.#spent.get(host);
    if (this.#isLocal(host) || (spent === undefined && this.#spent.size >= DNS_LIMITS.addresses)) return;
    this.#spent.set(host, (spent ?? 0) + bytes);
  }

  /** An answer to these addresses never leaves the machine, so a spoofed source address harms nobody else. */
  #isLocal(host: string): boolean {
    return host === this.#ownHost || /^(::ffff:)?127\.|^::1$/.test(host);
  }
}
