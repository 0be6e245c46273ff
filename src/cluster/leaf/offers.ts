import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { jsonText } from '../../core/util/json-text.ts';
import type { ServiceStatus } from '../../features/registry/types.ts';
import { stopped } from '../bridge/abort.ts';
import type { LeafRequest, LeafService } from './request.ts';

/** How long register() waits for a core member, ms. */
const ACCEPT_MS = 10_000;

/** Sends a request to the core member with the session id `core`. Rejects with ERR_TIMEOUT if it does not answer. */
type AskCore = (core: number, request: LeafRequest) => Promise<unknown>;

/** What one core member knows of a service. */
interface CoreOffers {
  /** The version of the service that this core member has accepted or refused. */
  sentVersion: number;
  isBusy: boolean;
}

/** A service that a leaf offers. `await using` drains and closes it. */
export class LeafRegistration implements AsyncDisposable {
  /** Name of the service. */
  readonly name: string;
  /** The port on which the instance listens. */
  readonly port: number;
  readonly #service: LeafService;
  readonly #ask: AskCore;
  readonly #renewAll: () => void;
  readonly #forget: () => void;
  readonly #cores = new Map<number, CoreOffers>();
  #status: ServiceStatus = 'passing';
  #reason = '';
  #isClosed = false;
  /** Incremented at each change of this registration. A core member with a lower `sentVersion` needs an update. */
  #version = 1;
  /** The latest error with which a core member refused the service, or the timeout from giveUp(). */
  #problem: unknown;
  #waiting: (() => void)[] = [];

  /** @internal Created by LeafRegistry.register(). */
  constructor(service: LeafService, ask: AskCore, renewAll: () => void, forget: () => void) {
    this.name = service.name;
    this.port = service.port;
    // Keep a copy, because the service is sent again to each later core member.
    this.#service = JSON.parse(jsonText(service, 'service'));
    this.#ask = ask;
    this.#renewAll = renewAll;
    this.#forget = forget;
  }

  /**
   * Sets the status of the instance and the reason. 'critical' hides it from callers until the status is
   * better.
   */
  set(status: 'passing' | 'warning' | 'critical', reason = ''): void {
    if (this.#status === 'draining' || this.#isClosed) return;
    this.#status = status;
    this.#reason = reason;
    this.#change();
  }

  /**
   * Asks the service's callers to stop calling this instance, and resolves when all of them have been told. Afterwards,
   * close your server first, and then this registration.
   */
  async drain(): Promise<void> {
    if (this.#status === 'draining' || this.#isClosed) return;
    this.#status = 'draining';
    this.#change();
    await this.#untilSent();
  }

  /** Removes the instance from the registry. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#change();
    await this.#untilSent();
    this.#forget();
  }

  /** Calls drain() and close(), at the end of a block with `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.drain();
    await this.close();
  }

  /** @internal Used by the leaf. Resolves when a core member offers the service, and rejects when one refuses it. */
  async accepted(): Promise<void> {
    while (this.#problem === undefined && ![...this.#cores.values()].some(({ sentVersion }) => sentVersion > 0))
      await this.#next();
    if (this.#problem !== undefined) throw this.#problem;
  }

  /** @internal Called by the leaf when no core member has accepted the service in time. */
  giveUp(): void {
    this.#problem ??= new HearsayError('ERR_TIMEOUT', `register: no core member has taken ${this.name} in time`);
    this.#wake();
  }

  /** @internal Called by the leaf with the sessions of its current core members. */
  renew(cores: readonly number[]): void {
    for (const core of this.#cores.keys()) if (!cores.includes(core)) this.#cores.delete(core);
    for (const core of cores) {
      const known = this.#cores.get(core) ?? { sentVersion: 0, isBusy: false };
      this.#cores.set(core, known);
      if (!known.isBusy && known.sentVersion < this.#version) void this.#sendOffers(core, known);
    }
    this.#wake();
  }

  async #sendOffers(core: number, known: CoreOffers): Promise<void> {
    const version = this.#version;
    const [service, status, reason] = [this.#service, this.#status, this.#reason];
    known.isBusy = true;
    try {
      await this.#ask(core, this.#isClosed ? { do: 'withdraw', service } : { do: 'offer', service, status, reason });
      known.sentVersion = version;
    } catch (error) {
      // Any error but a timeout is a refusal, so mark this version as sent and do not try it again. After a timeout,
      // leave `sentVersion` unchanged. renew() then repeats the request for as long as we are attached to `core`.
      if ((error as HearsayError).code !== 'ERR_TIMEOUT') {
        known.sentVersion = version;
        this.#problem = error;
      }
    }
    known.isBusy = false;
    if (known.sentVersion === version) this.#renewAll();
  }

  #change(): void {
    this.#version++;
    this.#renewAll();
  }

  /** Resolves when all core members have the latest version of the service. */
  async #untilSent(): Promise<void> {
    while ([...this.#cores.values()].some(({ sentVersion }) => sentVersion < this.#version)) await this.#next();
  }

  #next(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #wake(): void {
    for (const wake of this.#waiting.splice(0)) wake();
  }
}

/** The services of a leaf. Its core members announce them; each new core member is told about all of them. */
export class LeafOffers {
  readonly #ask: AskCore;
  readonly #cores: () => readonly number[];
  readonly #own = new Map<string, LeafRegistration>();
  #isOver = false;

  constructor(ask: AskCore, cores: () => readonly number[]) {
    this.#ask = ask;
    this.#cores = cores;
  }

  async register(service: LeafService): Promise<LeafRegistration> {
    if (this.#isOver) throw stopped();
    const key = `${service.name}:${service.port}`;
    if (this.#own.has(key)) throw invalidArgument(`register: this leaf offers ${key} already; close() that one first`);
    const forget = (): void => void this.#own.delete(key);
    const registration = new LeafRegistration(service, this.#ask, () => this.renew(), forget);
    this.#own.set(key, registration);
    this.renew();
    const timer = setTimeout(() => registration.giveUp(), ACCEPT_MS);
    try {
      await registration.accepted();
    } catch (error) {
      void registration.close();
      throw error;
    } finally {
      clearTimeout(timer);
    }
    return registration;
  }

  /** Called when the leaf's core members may have changed. */
  renew(): void {
    if (this.#own.size === 0) return;
    const cores = this.#cores();
    for (const registration of this.#own.values()) registration.renew(cores);
  }

  /** Called when the leaf has stopped. */
  end(): void {
    this.#isOver = true;
    for (const registration of this.#own.values()) registration.giveUp();
    this.renew();
  }
}
