import { join } from 'node:path';
import { atomicWriter } from '../../cluster/api/maps/atomic-file.ts';
import { HearsayError } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import type { Settings } from '../settings/table.ts';
import type { SavedFile } from '../system/saved-files.ts';
import type { CheckDefinition, ServiceDefinition } from './definition.ts';
import { KvFiles } from './kv-files.ts';
import type { LocalServices } from './local-services.ts';
import { SERVICES_FORMAT, ServicesText } from './services-text.ts';
import { keepReports } from './ttl-reports.ts';

const FILE = 'services.json';

/** The content of the saved file: all services and checks that programs have registered. */
interface Kept {
  readonly format: number;
  readonly services: readonly ServiceDefinition[];
  readonly checks: readonly CheckDefinition[];
}

type ServiceSettings = Pick<Settings, 'services' | 'checks'>;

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
      await this.apply(settings);
      return;
    }
    kv.open((map) => new KvFiles(folder, map, files, log)).catch(() => undefined);
    const write = atomicWriter(join(folder, FILE));
    const text = new ServicesText(this.#services);
    const file = files.add(join(folder, FILE), () => write(text.chunks()));
    await this.#restore(file, settings, await keepReports(folder, this.#services, files));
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
