import { nextTick } from 'node:process';
import { Calls, type LinkStats } from '../../../core/calls/calls.ts';
import type { LeaseRequest } from '../../../core/calls/lease-port.ts';
import type { LinkEvent } from '../../../core/calls/link-port.ts';
import type { LinkListener } from '../../../core/calls/raw-links.ts';
import type { Handler, Outcome, Service } from '../../../core/calls/request.ts';
import type { GossipEvent, MemberInfo } from '../../../core/protocol/base/types.ts';
import type { Address } from '../../../core/util/address.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import type { Bridge } from '../../bridge/bridge.ts';
import type { Member } from '../../members/member.ts';

/** After this node has left the cluster, how long it waits for outstanding replies on its links, ms. */
const GOODBYE_MS = 1000;

/** What the links need from their Cluster. */
export interface MemberCallsPort {
  readonly clock: Clock;
  bridge(): Bridge;
  member(name: string): Member | undefined;
  handler(service: number): Handler | undefined;
  events(events: readonly GossipEvent[], taken: () => void): void;
  acceptTopics(id: number, member: string): LinkListener;
  warn(fields: object, message: string): void;
}

/** The links of a Cluster to other members. Their state is created lazily, so a Cluster without links pays nothing. */
export class MemberCalls {
  readonly #port: MemberCallsPort;
  #calls: Calls | undefined;
  /** Events that wait until the program has had the chance to set its handlers. */
  #held: (readonly LinkEvent[])[] | undefined = [];
  isStopped = false;

  constructor(port: MemberCallsPort) {
    this.#port = port;
  }

  get calls(): Calls {
    this.#calls ??= this.#open();
    return this.#calls;
  }

  /** The statistics of the links; undefined until the first link exists. */
  get stats(): LinkStats | undefined {
    return this.#calls?.stats;
  }

  receive(events: readonly LinkEvent[]): void {
    if (this.#held) this.#held.push(events);
    else if (!this.isStopped) this.calls.receive(events);
  }

  /** Calls `run` as soon as the running task has ended. */
  readonly afterTask = (run: () => void): void => {
    const bridge = this.#port.bridge();
    if (bridge.nextPass) bridge.nextPass(run);
    else nextTick(run);
  };

  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const events of held) this.receive(events);
  }

  onMemberChange(member: MemberInfo): void {
    if (this.#calls && member.status > STATUS.suspect) this.#calls.onGone(member.name, member.status === STATUS.left);
  }

  renewLeases(request: LeaseRequest): void {
    // Errors are ignored, because the call fails only when the node has stopped.
    if (!this.isStopped)
      this.#port
        .bridge()
        .call('renewLeases', request)
        .catch(() => undefined);
  }

  /** The call fails only when the node has stopped. */
  hasEnded(name: string): Promise<boolean> {
    return this.#port
      .bridge()
      .call('hasEnded', name)
      .catch(() => false);
  }

  /** True when a link may be opened: this node is running, and the name belongs to a living hearsay member. */
  mayReach(name: string): boolean {
    const member = this.isStopped ? undefined : this.#port.member(name);
    return member?.extended === true && (member.status === 'alive' || member.status === 'suspect');
  }

  /** See Calls.isReady(). */
  isReady(name: string, service: Service): boolean {
    return this.mayReach(name) && this.calls.isReady(name, service);
  }

  request(to: string, service: Service, body: Uint8Array, timeoutMs?: number): Promise<Outcome> {
    const { clock } = this.#port;
    const outcome = new Promise<Outcome>((resolve) => {
      const request = this.calls.request(to, service, body, (result) => {
        cancel?.();
        resolve(result);
      });
      const cancel = timeoutMs === undefined ? undefined : clock.after(timeoutMs, () => request.cancel('timed out'));
    });
    return clock.during(outcome);
  }

  /** Resolves when the queued messages are written, or after `limitMs`. */
  flushed(limitMs: number): Promise<void> | undefined {
    return this.#calls?.flushed(limitMs);
  }

  get isFlushed(): boolean {
    return this.#calls?.isFlushed !== false;
  }

  sendLast(): void {
    this.#calls?.sendLast();
  }

  /** Closes the links gracefully, so that callers know which of their requests ran. */
  goodbye(timeoutMs: number): Promise<void> | undefined {
    return this.#calls?.goodbye(Math.min(GOODBYE_MS, timeoutMs || GOODBYE_MS));
  }

  stop(): void {
    this.isStopped = true;
    this.#calls?.stop();
  }

  #open(): Calls {
    const { clock, handler, events, acceptTopics, warn } = this.#port;
    const bridge = this.#port.bridge();
    return new Calls({
      name: bridge.hello.name,
      clock,
      drive: (commands) => bridge.drivePeerLinks(commands),
      nextPass: (run) => (bridge.nextPass ? bridge.nextPass(run) : clock.soon(run)),
      handler,
      message: (from, address, body, taken) => events([eventOf(from, address, body)], taken),
      acceptTopics,
      warn,
    });
  }
}

/** The first byte of `body` is 1 if the message has a topic. */
function eventOf(from: string, address: Address, body: Uint8Array): GossipEvent {
  const payload = body.subarray(1);
  if (body[0] === 1) return { type: 'topic', layer: 'topics', from, payload, via: 'stream' };
  return { type: 'message', from, address, payload, via: 'stream' };
}

/** A copy of `data`, prefixed with the byte `first`. */
export function prefixed(first: number, data: Uint8Array): Uint8Array {
  const out = new Uint8Array(1 + data.length);
  out[0] = first;
  out.set(data, 1);
  return out;
}
