import { join } from 'node:path';
import { atomicWriter } from '../../cluster/api/maps/atomic-file.ts';
import { HearsayError } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import type { Settings } from '../settings/table.ts';
import type { SavedFile, SavedFiles } from '../system/saved-files.ts';
import type { CheckDefinition, ServiceDefinition } from './definition.ts';
import { KvFiles } from './kv-files.ts';
import type { LocalCheck, LocalService, LocalServices } from './local-services.ts';

const FILE = 'services.json';

/** The content of the saved file: all services and checks that programs have registered. */
interface Kept {
  readonly format: number;
  readonly services: readonly ServiceDefinition[];
  readonly checks: readonly CheckDefinition[];
}

type ServiceSettings = Pick<Settings, 'services' | 'checks'>;

/** The version of the format of services.json. */
const SERVICES_FORMAT = 1;

// Not Buffer.from(), because a small Buffer keeps its whole pool alive.
const encoder = new TextEncoder();
const HEAD: Uint8Array = encoder.encode(`{"format":${SERVICES_FORMAT},"services":[`);
const MIDDLE = encoder.encode('],"checks":[');
const END = encoder.encode(']}');

type Entry = LocalService | LocalCheck;

const REPORTS_FILE = 'reports.json';
const REPORTS_FORMAT = 1;

/**
 * Saves the time of each TTL check's last report, so that a restart of the agent does not extend the check's deadline.
 * Returns the times that the previous run has saved, by check.
 *
 * Reports are frequent, so they have a small file of their own, and no request waits for that file to be written.
 */
async function keepReports(
  folder: string,
  services: LocalServices,
  files: SavedFiles,
): Promise<ReadonlyMap<string, unknown>> {
  const write = atomicWriter(join(folder, REPORTS_FILE));
  const file = files.add(join(folder, REPORTS_FILE), () => {
    const checks = services.checks.filter(({ running }) => running.definition.way.type === 'ttl');
    const reports = checks.map(({ running }) => [running.definition.id, running.reportedAt]);
    return write([Buffer.from(JSON.stringify({ format: REPORTS_FORMAT, reports }))]);
  });
  const saved = await file.load(REPORTS_FORMAT, ({ reports }: { reports: [string, unknown][] }) => new Map(reports));
  services.followReports(() => file.changed());
  return saved ?? new Map();
}

/** The JSON of the services and checks that programs have registered. Only what has changed is serialized again. */
class ServicesText {
  readonly #source: LocalServices;
  /** Each text begins with a comma. A new definition comes as a new entry. */
  readonly #texts = new WeakMap<Entry, Uint8Array>();

  constructor(source: LocalServices) {
    this.#source = source;
    source.follow((serviceId) => {
      for (const check of source.ownChecksOf(serviceId)) this.#texts.delete(check);
    });
  }

  chunks(): Uint8Array[] {
    return [HEAD].concat(this.#listOf(this.#source.services), MIDDLE, this.#listOf(this.#source.checks), END);
  }

  #listOf(entries: readonly Entry[]): Uint8Array[] {
    const list = entries
      .filter(({ origin }) => origin === 'program')
      .map((one) => this.#texts.get(one) ?? this.#encode(one));
    if (list[0]) list[0] = list[0].subarray(1);
    return list;
  }

  #encode(entry: Entry): Uint8Array {
    const saved =
      'running' in entry
        ? { ...entry.running.definition, status: entry.running.status }
        : { ...entry.definition, checks: [] };
    const text = encoder.encode(`,${JSON.stringify(saved)}`);
    this.#texts.set(entry, text);
    return text;
  }
}

/**
 * Loads an agent's services from the two sources other than HTTP. One is its settings. The other is a file in which the
 * agent saves what programs have registered, so that they need not register again after the agent restarts.
 *
 * This class also sets up the saving of the KV store, whose files are in the same folder.
 */
export class ServiceSources {
  readonly #agent: Pick<AgentContext, 'kv' | 'log' | 'files'>;
  readonly #services: LocalServices;

  constructor(agent: Pick<AgentContext, 'services' | 'kv' | 'log' | 'files'>) {
    this.#agent = agent;
    this.#services = agent.services;
  }

  /**
   * Opens the KV store, and registers the services and checks from the settings and from the saved file. Rejects with
   * ERR_CONFIG_INVALID when the settings are invalid. Without a `folder`, nothing is saved.
   */
  async start(settings: ServiceSettings, folder: string | undefined): Promise<void> {
    const { kv, files, log } = this.#agent;
    if (folder === undefined) {
      // If opening fails, each request for a key reports the error.
      kv.open().catch(() => undefined);
      await this.#services.loading(() => this.apply(settings));
      return;
    }
    kv.open((map) => new KvFiles(folder, map, files, log)).catch(() => undefined);
    const write = atomicWriter(join(folder, FILE));
    const text = new ServicesText(this.#services);
    const file = files.add(join(folder, FILE), () => write(text.chunks()));
    const reports = await keepReports(folder, this.#services, files);
    await this.#services.loading(() => this.#restore(file, settings, reports));
    this.#services.keepIn(file);
  }

  /** Reconciles the registered services with those in the settings. */
  async apply({ services = [], checks = [] }: ServiceSettings): Promise<void> {
    const [serviceIds, checkIds] = [new Set(services.map(({ id }) => id)), new Set(checks.map(({ id }) => id))];
    for (const { definition, origin } of this.#services.services)
      if (origin === 'file' && !serviceIds.has(definition.id)) await this.#services.deregister(definition.id);
    for (const { running, origin } of this.#services.checks) {
      const { id, serviceId } = running.definition;
      if (origin === 'file' && !checkIds.has(id) && !serviceIds.has(serviceId)) this.#services.deregisterCheck(id);
    }
    try {
      for (const service of services) await this.#services.register(service, 'file', false);
      for (const check of checks) {
        if (!this.#services.registerCheck(check, 'file'))
          throw new Error(`${check.id}: there is no service ${check.serviceId}`);
      }
    } catch (error) {
      throw new HearsayError('ERR_CONFIG_INVALID', `services: ${(error as Error).message}`, { cause: error });
    }
  }

  /** Registers the services and checks that were saved in `file` before the restart, and those in the settings. */
  async #restore(file: SavedFile, settings: ServiceSettings, reports: ReadonlyMap<string, unknown>): Promise<void> {
    const { services, checks } = await read(file);
    const errors: unknown[] = [];
    const registerCheck = (check: CheckDefinition): boolean => {
      try {
        const reportedAt = reports.get(check.id);
        return this.#services.registerCheck(check, 'program', typeof reportedAt === 'number' ? { reportedAt } : {});
      } catch (error) {
        errors.push(error);
        return true;
      }
    };
    for (const service of services) await this.#services.register(service, 'program').catch((err) => errors.push(err));
    // A saved check may belong to a service from the settings, for example when a program has put that service into
    // maintenance. Registering such a check fails until the service exists. So retry the failed checks after the
    // settings are applied.
    // An alias comes last, because a service whose checks are still missing would count as passing.
    const later = checks.filter((check) => isAlias(check) || !registerCheck(check));
    await this.apply(settings);
    for (const check of later.sort((a, b) => Number(isAlias(a)) - Number(isAlias(b)))) registerCheck(check);
    if (errors.length > 0) await file.setAside(errors[0]);
  }
}

/** The check comes from a file that may be damaged. */
function isAlias(check: CheckDefinition | null): boolean {
  return check?.way?.type === 'alias';
}

/** The content of the file; nothing when there is none, or it cannot be used. */
async function read(file: SavedFile): Promise<Omit<Kept, 'format'>> {
  const kept = await file.load(SERVICES_FORMAT, (saved: Kept) => {
    if (Array.isArray(saved.services) && Array.isArray(saved.checks)) return saved;
    throw new Error('it has no lists of services and checks');
  });
  return kept ?? { services: [], checks: [] };
}
