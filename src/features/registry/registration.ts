import { socketHost } from '../../core/util/address.ts';
import { bytesOf } from '../../core/util/bytes.ts';
import { lacksDescriptors, NO_DESCRIPTORS } from '../../core/util/descriptors.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { jsonText } from '../../core/util/json-text.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import type { Overrides } from '../../core/util/options.ts';
import { STATUS } from '../../core/wire/constants.ts';
import { type Check, Checker, planCheck } from './check.ts';
import type { RegistryPort } from './port.ts';
import {
  areTexts,
  checkHostName,
  checkName,
  encodeRecord,
  isHost,
  isObject,
  KEY_BYTES_MAX,
  keyOf,
  type ServiceRecord,
  WEIGHT_MAX,
  worse,
} from './record.ts';
import type { Meta, ServiceStatus } from './types.ts';

/**
 * How long drain() waits for the new status to reach the other members, ms. In a cluster of 100, that takes 1 s
 * (docs/services.md).
 */
const SPREAD_MS = 2000;
/**
 * Extra drain time when several processes share the port, ms. It lets idle connections reach the keep-alive timeout of
 * node:http.
 */
const KEEP_ALIVE_MS = 5000;
/** Maximum length of an instance's problem text, because the answer to explain() must fit into one packet. */
const PROBLEM_CHARACTERS = 300;
const ID = /^\P{Cc}{1,255}$/u;

/** The description of an instance for register(). */
export type ServiceOptions<N extends string = string, M = Meta> = {
  /** Lower-case letters, digits and hyphens, at most 63, as in a host name. */
  readonly name: N;
  /** The port on which the instance listens. */
  readonly port: number;
  /**
   * The IP address or host name that callers connect to, and that a certificate has to name. Default: the
   * address of this member.
   */
  readonly host?: string | undefined;
  /** For callers that want only certain instances: `['v2']`. */
  readonly tags?: readonly string[] | undefined;
  /** Share of the calls for this instance, compared with others, 1 to 65535. Default 1. */
  readonly weight?: number | undefined;
  /**
   * A health check that runs regularly. While it fails, the instance is out of rotation. Default none: the instance
   * counts as healthy as long as this process runs.
   */
  readonly check?: Check | undefined;
} & (Record<string, never> extends M
  ? {
      /** Data for callers, who get it as the instance's `meta`. */
      readonly meta?: M | undefined;
    }
  : {
      /** Data for callers, who get it as the instance's `meta`. */
      readonly meta: M;
    });

/** What an agent announces for another program. */
export type Announcement = Pick<ServiceRecord, 'name' | 'id'> &
  Overrides<Pick<ServiceRecord, 'host' | 'port' | 'tags' | 'meta' | 'weight'>>;

/** What a registration needs from its registry. */
interface Registrar {
  forget(): void;
  isPortShared(): boolean;
}

/** An instance that this process runs. `await using` drains and closes it. */
export class Registration implements AsyncDisposable {
  /** Name of the service. */
  readonly name: string;
  /** The port on which the instance listens. */
  readonly port: number;
  readonly #host: RegistryPort;
  readonly #registrar: Registrar;
  readonly #checker: Checker | undefined;
  #record: ServiceRecord;
  /** The status that the program gave to set(). It is combined with the result of the check. */
  #said: ServiceStatus = 'passing';
  #reason = '';
  #isChecked = true;
  /** True while an operator has drained the instance. */
  #isHeld = false;
  #isPublished = false;
  #isClosed = false;

  /** @internal Made by Registry.register() and announce(). */
  constructor(record: ServiceRecord, check: Check | undefined, host: RegistryPort, registrar: Registrar) {
    encodeRecord(record);
    this.#record = record;
    this.name = record.name;
    this.port = record.port;
    this.#host = host;
    this.#registrar = registrar;
    this.#checker = makeChecker(check, record, host, (isPassing) => {
      this.#isChecked = isPassing;
      if (!isPassing && lacksDescriptors(this.problem)) {
        const text = `${this.key} has left the rotation, because ${NO_DESCRIPTORS}: ${this.problem}`;
        host.warn('HEARSAY_SOCKET_FAULT', { instance: this.key }, text);
      }
      this.#updateStatus();
    });
  }

  /**
   * @internal The key of the instance's record: `name:port`, plus the service's id if an agent registered the instance.
   */
  get key(): string {
    return keyOf(this.#record);
  }

  /** The status that the others see. */
  get status(): ServiceStatus {
    return this.#record.status;
  }

  /**
   * The current problem: the reason from set(), and why the last check failed; '' when there is none. Others
   * read it with explain().
   */
  get problem(): string {
    return [this.#isHeld && 'drained by an operator', this.#reason, this.#checker?.problem]
      .filter(Boolean)
      .join('; ')
      .slice(0, PROBLEM_CHARACTERS);
  }

  /** @internal For the registry: announces the instance after its first check. */
  async start(): Promise<void> {
    await this.#checker?.start();
    if (!this.#isClosed) this.#write();
    this.#host.afterWork?.();
  }

  /**
   * Sets the status of the instance, with a reason. 'critical' hides the instance from callers until its status
   * improves. The reason is not replicated; other members fetch it with explain().
   */
  set(status: 'passing' | 'warning' | 'critical', reason = ''): void {
    if (!['passing', 'warning', 'critical'].includes(status)) {
      const expected = "status: expected 'passing', 'warning' or 'critical'";
      throw new HearsayError('ERR_ARGUMENT_INVALID', `${expected}, got ${JSON.stringify(status)}`);
    }
    if (this.#said === 'draining') return;
    this.#said = status;
    this.#reason = String(reason);
    this.#updateStatus();
  }

  /** @internal For the agent: replaces everything but name, port and id. Throws ERR_ARGUMENT_INVALID. */
  replace(announcement: Announcement): void {
    const { since, status } = this.#record;
    const record = { ...toAnnounced(announcement, since), status };
    const isSame = encodeRecord(record) === encodeRecord(this.#record);
    this.#record = record;
    if (this.#isPublished && !this.#isClosed && !isSame) this.#write();
  }

  /**
   * Asks callers to make no more calls, and resolves once that has had time to reach all of them. Afterwards close the
   * server, then the registration.
   */
  async drain(): Promise<void> {
    if (this.#isClosed || this.#said === 'draining') return;
    this.#said = 'draining';
    this.#updateStatus();
    const { clock, members, node } = this.#host;
    if (!members().some(({ name, status }) => name !== node && status <= STATUS.suspect)) return;
    const waitMs = SPREAD_MS + (this.#registrar.isPortShared() ? KEEP_ALIVE_MS : 0);
    await clock.during(new Promise<void>((resolve) => clock.after(waitMs, resolve)));
  }

  /** @internal For the cluster: an operator drains the instance, or puts it back. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#updateStatus();
  }

  /** Removes the instance from the registry. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.end();
    this.#registrar.forget();
    this.#host.offers.delete(this.key);
  }

  /** Calls drain() and close(), at the end of a block with `await using`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.drain();
    await this.close();
  }

  /** @internal For the registry: the cluster has stopped, and the record has disappeared with it. */
  end(): void {
    this.#isClosed = true;
    this.#checker?.end();
  }

  #updateStatus(): void {
    const status = this.#isHeld ? 'draining' : worse(this.#said, this.#isChecked ? 'passing' : 'critical');
    if (this.#isClosed || status === this.#record.status) return;
    this.#record = { ...this.#record, status };
    if (this.#isPublished) this.#write();
  }

  #write(): void {
    this.#isPublished = true;
    this.#host.offers.set(this.key, encodeRecord({ ...this.#record, bootMs: this.#host.startedMs }));
  }
}

/** The record of a program's own service. Throws ERR_ARGUMENT_INVALID, which lists every problem. */
export function toRecord(service: ServiceOptions<string, object>, since: number): ServiceRecord {
  const { name, port, host = '', tags = [], meta = {}, weight = 1, check: _, ...rest } = service;
  checkHostName(name);
  const problems = Object.keys(rest).map((field) => `${field}: is not a field of a service`);
  if (!isIntegerWithin(port, 1, 65_535))
    problems.push(`port: expected a whole number from 1 to 65535, got ${String(port)}`);
  problems.push(...hostProblems(host));
  return checked({ name, id: '', host, port, tags, meta: meta as Meta, weight }, since, problems);
}

/** The record that an agent announces for another program. Throws ERR_ARGUMENT_INVALID, which lists every problem. */
export function toAnnounced(announcement: Announcement, since: number): ServiceRecord {
  const { name, id, host = '', port = 0, tags = [], meta = {}, weight = 1 } = announcement;
  checkName(name);
  const problems: string[] = [];
  if (!isIntegerWithin(port, 0, 65_535))
    problems.push(`port: expected a whole number up to 65535, got ${String(port)}`);
  problems.push(...hostProblems(host));
  if (typeof id !== 'string' || !ID.test(id))
    problems.push(`id: expected up to 255 characters on one line, got ${JSON.stringify(id)}`);
  if (bytesOf(keyOf({ name, port, id })).length > KEY_BYTES_MAX)
    problems.push(`name, port and id: expected at most ${KEY_BYTES_MAX} bytes together`);
  return checked({ name, id, host, port, tags, meta, weight }, since, problems);
}

function hostProblems(host: unknown): string[] {
  return isHost(host) ? [] : [`host: expected an IP address or a host name, got ${JSON.stringify(host)}`];
}

function checked(record: Omit<ServiceRecord, 'since' | 'status'>, since: number, problems: string[]): ServiceRecord {
  const { tags, meta, weight } = record;
  if (!areTexts(tags)) problems.push('tags: expected a list of texts');
  if (!isObject(meta)) problems.push('meta: expected an object that JSON can hold');
  if (!isIntegerWithin(weight, 1, WEIGHT_MAX))
    problems.push(`weight: expected a whole number from 1 to ${WEIGHT_MAX}, got ${String(weight)}`);
  if (problems.length > 0) throw new HearsayError('ERR_ARGUMENT_INVALID', problems.join('; '));
  // Copy the tags and metadata, because the record is encoded again at each change of its status.
  return { ...record, tags: [...tags], meta: JSON.parse(jsonText(meta, 'meta')), status: 'passing', since };
}

/** Throws ERR_ARGUMENT_INVALID. */
function makeChecker(
  check: Check | undefined,
  { host, port }: ServiceRecord,
  { node, clock, members }: RegistryPort,
  changed: (isPassing: boolean) => void,
): Checker | undefined {
  if (check === undefined) return undefined;
  const self = members().find(({ name }) => name === node);
  const plan = planCheck(check, host || (self ? socketHost(self.address.ip) : '127.0.0.1'), port);
  if (typeof plan === 'string') throw new HearsayError('ERR_ARGUMENT_INVALID', plan);
  return new Checker(plan, clock, changed);
}
