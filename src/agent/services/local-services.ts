import type { Clock } from '../../core/util/clock.ts';
import { lacksDescriptors, NO_DESCRIPTORS } from '../../core/util/descriptors.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import type { Announcement } from '../../features/registry/registration.ts';
import type { Cluster, Registration } from '../../index.ts';
import type { CheckResult } from '../checks/result.ts';
import { CheckHost, RunningCheck, type SavedCheck } from '../checks/running-check.ts';
import type { AgentLog } from '../log.ts';
import { withOneTimer } from '../one-timer.ts';
import type { SavedFile } from '../system/saved-files.ts';
import { announcementOf } from './consul-metadata.ts';
import type { CheckDefinition, CheckStatus, CheckWay, ServiceDefinition } from './definition.ts';
import { isReachable } from './reachable.ts';

/** Who has defined something: a program over HTTP, or a configuration file. */
export type Origin = 'program' | 'file';

/** A service that runs beside this agent. */
export interface LocalService {
  readonly definition: ServiceDefinition;
  readonly origin: Origin;
  readonly registration: Registration;
}

export interface LocalCheck {
  readonly running: RunningCheck;
  readonly origin: Origin;
}

/**
 * Maximum number of checks of an agent. The limit is needed because local programs may register checks without a token.
 */
export const CHECKS_MAX = 10_000;

/** Characters of a check's output that go into the log. */
const LOGGED_CHARACTERS = 300;
const ORDER: readonly CheckStatus[] = ['passing', 'warning', 'critical'];
/** Ids of the maintenance checks for one service and for the whole member. Consul uses the same ids. */
const MAINTENANCE = { service: '_service_maintenance:', node: '_node_maintenance' } as const;

/** The worst status of these checks; 'passing' if there are none. */
export function worstOf(checks: Iterable<{ readonly status: CheckStatus }>): CheckStatus {
  let worst = 0;
  for (const { status } of checks) worst = Math.max(worst, ORDER.indexOf(status));
  return ORDER[worst] as CheckStatus;
}

/**
 * Services of other programs that this agent announces, and their checks. The announced status of a service is the
 * worst of its own checks and those of the whole member.
 */
export class LocalServices {
  readonly #cluster: Cluster;
  readonly #log: AgentLog;
  readonly #host: CheckHost;
  readonly #services = new Map<string, LocalService>();
  readonly #checks = new Map<string, LocalCheck>();
  /** The checks, by service id. The key '' holds the checks that apply to the whole member. */
  readonly #byService = new Map<string, Map<string, LocalCheck>>();
  #last: Promise<unknown> = Promise.resolve();
  readonly #followers: ((serviceId: string) => void)[] = [];
  #file: SavedFile | undefined;
  #isLoading = false;
  #onReport: (() => void) | undefined;
  readonly #outputFollowers: ((serviceId: string) => void)[] = [];
  /** Grows with every change of which follow() or followOutputs() tells. */
  revision = 0;

  constructor(cluster: Cluster, log: AgentLog, clock: Clock) {
    this.#cluster = cluster;
    this.#log = log;
    this.#host = new CheckHost(withOneTimer(clock), {
      statusOf: (way) => this.#statusOfAlias(way),
      changed: (check, isNew, hasNewOutput) => this.#onResult(check, isNew, hasNewOutput),
      givenUp: (check) => this.#giveUp(check),
    });
  }

  /** Calls `listener` for every change of a definition or a status. The id is '' for a check of the whole member. */
  follow(listener: (serviceId: string) => void): void {
    this.#followers.push(listener);
  }

  /** Like follow(), when only an output changes that the catalog shows: of a problem, or of a check of the member. */
  followOutputs(listener: (serviceId: string) => void): void {
    this.#outputFollowers.push(listener);
  }

  /** Calls `listener` whenever the deadline of a TTL check moves. */
  followReports(listener: () => void): void {
    this.#onReport = listener;
  }

  /** Saves every later change to this file. */
  keepIn(file: SavedFile): void {
    this.#file = file;
    this.follow(() => file.changed());
  }

  /** Waits until all changes so far are on disk. Resolves with false if saving failed, and with true without a file. */
  async save(): Promise<boolean> {
    return (await this.#file?.save()) ?? true;
  }

  get services(): readonly LocalService[] {
    return [...this.#services.values()];
  }

  /** Returns the local service with this id, or undefined when there is none. */
  service(id: string): LocalService | undefined {
    return this.#services.get(id);
  }

  /** The service with this id, if there is one. The id '' means the whole member, and so all its services. */
  affectedBy(serviceId: string): readonly LocalService[] {
    const service = this.#services.get(serviceId);
    return serviceId === '' ? this.services : service ? [service] : [];
  }

  get checks(): readonly LocalCheck[] {
    return [...this.#checks.values()];
  }

  /** A service's own checks, or with '' those of the whole member. */
  ownChecksOf(serviceId: string): readonly LocalCheck[] {
    return [...(this.#byService.get(serviceId)?.values() ?? [])];
  }

  /** The checks that determine a service's status: its own, and those of the whole member. */
  checksOf(serviceId: string): readonly RunningCheck[] {
    return [...new Set(['', serviceId])].flatMap((id) => this.ownChecksOf(id)).map(({ running }) => running);
  }

  /**
   * Announces a service, or changes it. Existing checks keep their results. With `keepsChecks`, checks that the new
   * definition lacks are kept too. Rejects with ERR_ARGUMENT_INVALID, and then changes nothing.
   */
  register(definition: ServiceDefinition, origin: Origin, keepsChecks = true): Promise<void> {
    return this.#inTurn(() => this.#register(definition, origin, keepsChecks));
  }

  /** Removes a service. Resolves with false when there is no such service. */
  deregister(id: string): Promise<boolean> {
    return this.#inTurn(() => this.#deregister(id));
  }

  /**
   * Runs `load`, which registers services and their checks in any order. Until it ends, the services are critical, so
   * that none passes only because its checks are still missing.
   */
  async loading(load: () => Promise<void>): Promise<void> {
    this.#isLoading = true;
    await load();
    this.#isLoading = false;
    this.#updateStatus('');
  }

  /** Runs the steps one at a time, because two programs may register the same service concurrently. */
  #inTurn<T>(step: () => Promise<T>): Promise<T> {
    const result = this.#last.then(step);
    this.#last = result.catch(() => undefined);
    return result;
  }

  async #register(definition: ServiceDefinition, origin: Origin, keepsChecks: boolean): Promise<void> {
    const { id, name, port } = definition;
    this.#assertCapacity(definition.checks);
    const before = this.#services.get(id);
    const announcement = this.#announcementOf(definition);
    const checks = [
      ...definition.checks.map((check) => this.#checks.get(check.id)?.running ?? check),
      ...this.checksOf(keepsChecks ? id : ''),
    ];
    const status = this.#isLoading ? 'critical' : worstOf(checks);
    const isSame = before?.definition.name === name && before.definition.port === port;
    if (before && isSame) before.registration.replace(announcement);
    const registration =
      before && isSame ? before.registration : await this.#cluster.registry().announce(announcement, status);
    this.#services.set(id, { definition, origin, registration });
    if (!isSame) await before?.registration.close();
    const kept = new Set(definition.checks.map((check) => check.id));
    for (const check of this.#idsOf(id)) if (!keepsChecks && !kept.has(check)) this.#remove(check);
    for (const check of definition.checks) this.#add(check, origin);
    this.#update(id);
    if (!before) this.#log.info({ id, name, port }, 'a service was registered');
  }

  async #deregister(id: string): Promise<boolean> {
    const service = this.#services.get(id);
    if (!service) return false;
    this.#services.delete(id);
    for (const check of this.#idsOf(id)) this.#remove(check);
    await service.registration.close();
    this.#log.info({ id }, 'a service was deregistered');
    this.#notify(id);
    return true;
  }

  /**
   * Registers a check. Returns false when it belongs to a service that this agent does not have. Throws
   * ERR_ARGUMENT_INVALID.
   */
  registerCheck(definition: CheckDefinition, origin: Origin, saved?: SavedCheck): boolean {
    if (definition.serviceId !== '' && !this.#services.has(definition.serviceId)) return false;
    this.#assertCapacity([definition]);
    this.#add(definition, origin, saved);
    this.#update(definition.serviceId);
    return true;
  }

  deregisterCheck(id: string): boolean {
    const check = this.#checks.get(id);
    if (!check) return false;
    this.#remove(id);
    this.#update(check.running.definition.serviceId);
    return true;
  }

  /**
   * Takes the status that a program reports for a TTL check. Returns 'not ttl' for a check that the agent runs itself.
   */
  report(checkId: string, status: CheckStatus, output: string): 'done' | 'unknown' | 'not ttl' {
    const check = this.#checks.get(checkId)?.running;
    if (!check) return 'unknown';
    if (check.definition.way.type !== 'ttl') return 'not ttl';
    check.report(status, output);
    this.#onReport?.();
    return 'done';
  }

  /**
   * Switches maintenance mode on or off for a service, or with '' for all services of this agent. Returns false when
   * there is no such service.
   */
  setMaintenance(serviceId: string, isOn: boolean, reason: string): boolean {
    if (serviceId !== '' && !this.#services.has(serviceId)) return false;
    if (!isOn) this.deregisterCheck(maintenanceId(serviceId));
    else this.registerCheck(maintenanceCheck(serviceId, reason), 'program');
    return true;
  }

  /** Stops all checks. It does not withdraw the services, because they disappear anyway when the member leaves. */
  close(): void {
    for (const { running } of this.#checks.values()) running.stop();
  }

  #assertCapacity(checks: readonly CheckDefinition[]): void {
    const added = checks.filter(({ id }) => !this.#checks.has(id)).length;
    if (this.#checks.size + added <= CHECKS_MAX) return;
    throw invalidArgument(`an agent may have ${CHECKS_MAX} checks; remove some, or start another agent for more`);
  }

  #notify(serviceId: string, followers = this.#followers): void {
    this.revision++;
    for (const follower of followers) follower(serviceId);
  }

  #onResult({ definition, status, output }: RunningCheck, isNew: boolean, hasNewOutput: boolean): void {
    if (isNew) {
      const fields = {
        check: definition.id,
        service: definition.serviceId,
        output: output.slice(0, LOGGED_CHARACTERS),
      };
      const cause = definition.way.type !== 'ttl' && lacksDescriptors(output) ? `, because ${NO_DESCRIPTORS}` : '';
      if (status === 'passing') this.#log.info(fields, 'a check passes');
      else this.#log.warn(fields, `a check has the status ${status}${cause}`);
    }
    this.#updateStatus(definition.serviceId);
    if (isNew) this.#notify(definition.serviceId);
    const isShown = status !== 'passing' || definition.serviceId === '';
    if (hasNewOutput && isShown && !isNew) this.#notify(definition.serviceId, this.#outputFollowers);
  }

  #idsOf(serviceId: string): string[] {
    return [...(this.#byService.get(serviceId)?.keys() ?? [])];
  }

  #add(definition: CheckDefinition, origin: Origin, saved?: SavedCheck): void {
    const { id, serviceId } = definition;
    const before = this.#checks.get(id)?.running;
    const running = before?.isDefinedBy(definition) ? before : new RunningCheck(definition, this.#host, before);
    if (running !== before) this.#remove(id);
    const check = { running, origin };
    this.#checks.set(id, check);
    this.#byService.set(serviceId, (this.#byService.get(serviceId) ?? new Map()).set(id, check));
    if (running === before) running.renew();
    else running.start(saved);
    if (before && before.definition.serviceId !== serviceId) this.#update(before.definition.serviceId);
    if (definition.way.type === 'ttl') this.#onReport?.();
  }

  #remove(id: string): void {
    const running = this.#checks.get(id)?.running;
    if (!running) return;
    running.stop();
    this.#checks.delete(id);
    const { serviceId } = running.definition;
    const others = this.#byService.get(serviceId);
    others?.delete(id);
    if (others?.size === 0) this.#byService.delete(serviceId);
  }

  /** Announces a service again after its definition or its checks have changed. */
  #update(serviceId: string): void {
    this.#updateStatus(serviceId);
    for (const { definition, registration } of this.affectedBy(serviceId))
      registration.replace(this.#announcementOf(definition));
    this.#notify(serviceId);
  }

  #updateStatus(serviceId: string): void {
    if (this.#isLoading) return;
    for (const { definition, registration } of this.affectedBy(serviceId)) {
      const checks = this.checksOf(definition.id);
      const problems = checks
        .filter(({ status }) => status !== 'passing')
        .map(({ output, definition }) => (definition.way.type === 'fixed' ? definition.notes : output));
      registration.set(worstOf(checks), problems.join('; '));
    }
  }

  #announcementOf(definition: ServiceDefinition): Announcement {
    const reasonOf = (serviceId: string) => this.#checks.get(maintenanceId(serviceId))?.running.definition.notes;
    return announcementOf(definition, { maintenance: reasonOf(definition.id), nodeMaintenance: reasonOf('') });
  }

  #giveUp({ definition: { id, serviceId, deregisterAfterMs } }: RunningCheck): void {
    this.#log.warn(
      { check: id, service: serviceId },
      `critical for ${deregisterAfterMs / 1000} s, so it is deregistered`,
    );
    if (serviceId === '') this.deregisterCheck(id);
    else void this.deregister(serviceId);
  }

  #statusOfAlias({ service, node }: Extract<CheckWay, { readonly type: 'alias' }>): CheckResult {
    if (node === '' || node === this.#cluster.name) {
      if (service !== '' && !this.#services.has(service))
        return { status: 'critical', output: `there is no service ${service} here` };
      return {
        status: worstOf(this.checksOf(service).filter(({ definition }) => definition.way.type !== 'alias')),
        output: '',
      };
    }
    const [registry, member] = [this.#cluster.registry(), this.#cluster.member(node)];
    if (!member || !isReachable(registry, member)) return { status: 'critical', output: `${node} is not alive` };
    const all = service === '' ? [] : registry.listed(service).filter(({ member }) => member === node);
    if (service !== '' && all.length === 0) return { status: 'critical', output: `${node} has no ${service}` };
    const isCritical = all.some(({ health }) => health !== 'passing' && health !== 'warning');
    return { status: isCritical ? 'critical' : 'passing', output: '' };
  }
}

function maintenanceId(serviceId: string): string {
  return serviceId === '' ? MAINTENANCE.node : `${MAINTENANCE.service}${serviceId}`;
}

/** Builds the maintenance check of a service, or of the whole member if `serviceId` is ''. */
export function maintenanceCheck(serviceId: string, reason: string): CheckDefinition {
  return {
    id: maintenanceId(serviceId),
    serviceId,
    name: serviceId === '' ? 'Node Maintenance Mode' : 'Service Maintenance Mode',
    notes: reason || 'Maintenance mode is enabled, without a reason.',
    way: { type: 'fixed' },
    everyMs: 0,
    timeoutMs: 0,
    status: 'critical',
    successBeforePassing: 0,
    failuresBeforeWarning: 0,
    failuresBeforeCritical: 0,
    deregisterAfterMs: 0,
  };
}
