import { NO_KEYS } from '../../cluster/input/keys-option.ts';
import { resolveOptions } from '../../cluster/input/resolve-options.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { INSTANCES_MAX } from '../../features/registry/record.ts';
import { chooseServer, readCertificate } from '../http/listen.ts';
import type { Warn } from '../input/text.ts';
import { CHECKS_MAX } from '../services/local-services.ts';
import { verifyDataFolder } from '../system/data-folder.ts';
import { clusterOptions, httpOptions, readKeys } from './options.ts';
import { type ReadSettings, readSettings, type SettingsSources } from './read.ts';
import type { Settings } from './table.ts';

/**
 * Reads the settings and checks all that can be known without opening a port: the files that they name, and whether
 * they go together. The start, a reload and `hearsay config check` all use this check. Neither a reload nor `--dev`
 * needs a data folder.
 */
export function verifiedSettings(sources: SettingsSources, needsFolder = true): ReadSettings {
  const read = readSettings(sources);
  if (read.problems.length > 0) return read;
  const { values } = read;
  const warnings = [...read.warnings];
  const warn: Warn = (message) => void warnings.push(message);
  const problems = [
    () => readKeys(values, warn),
    () => verifyCluster(values),
    () => verifyHttp(values, warn),
    () => verifyServices(values, warn),
    () => needsFolder && verifyDataFolder(values),
  ].flatMap((verify) => {
    try {
      verify();
      return [];
    } catch (error) {
      if (!(error instanceof HearsayError)) throw error;
      return [error.message.replace(/^Cluster options: /, '').replace(/(^|; )seeds: /, '$1join: ')];
    }
  });
  return { ...read, problems, warnings };
}

/** Leaves out the keys, whose problems readKeys() reports. Here it only matters whether there are any. */
function verifyCluster(settings: Settings): void {
  const hasKeys = settings.keysFile !== undefined || Boolean(settings.keys?.length);
  const keys = hasKeys ? [NO_KEYS] : [];
  resolveOptions(
    clusterOptions({ ...settings, keys, keysFile: undefined }, hasKeys ? [] : (settings.join ?? []), console),
  );
}

function verifyHttp(settings: Settings, warn: Warn): void {
  const options = httpOptions(settings, warn);
  if (options.certificate) readCertificate(options.certificate);
  if (options.server === 'uws') chooseServer(options);
}

function verifyServices({ services = [], checks = [] }: Settings, warn: Warn): void {
  const ids = distinctIds('services', services, INSTANCES_MAX, warn);
  distinctIds('checks', [...services.flatMap((service) => service.checks), ...checks], CHECKS_MAX, warn);
  for (const { id, serviceId } of checks) {
    if (serviceId === '' || ids.has(serviceId)) continue;
    const problem = `checks: ${id}: there is no service ${serviceId} in the settings`;
    warn(`${problem}; the agent starts only if a program has registered it before`);
  }
}

function distinctIds(what: string, all: readonly { readonly id: string }[], max: number, warn: Warn): Set<string> {
  const ids = new Set<string>();
  for (const { id } of all) {
    if (ids.has(id)) warn(`${what}: two have the id ${JSON.stringify(id)}, and only the last one counts`);
    ids.add(id);
  }
  if (ids.size > max) throw invalidConfig(`${what}: an agent may have ${max}, got ${ids.size}`);
  return ids;
}
