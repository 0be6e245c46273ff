import { readdirSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe } from '../../cluster/input/describe.ts';
import { shownCommand } from '../../cluster/seeds/shown-command.ts';
import { closest } from '../../core/util/misspelling.ts';
import { type Entry, readEntries } from '../input/document.ts';
import { InputError, readText, variable, withoutLineEnds } from '../input/text.ts';
import { deniesByDefault, FOREIGN_SETTINGS, isUnset, whyUnused } from './foreign.ts';
import { historyPath } from './key-history.ts';
import { type Place, SettingRefusal } from './kinds.ts';
import {
  allSettings,
  flagOf,
  SETTINGS,
  type Setting,
  type SettingName,
  type Settings,
  settingNamed,
  variableOf,
} from './table.ts';
import { unknownVariables } from './variables.ts';

export interface SettingsSources {
  /** Values of flags, by the name of the setting. A repeated flag has a list. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Files and directories, the most important last. */
  readonly files: readonly string[];
}

export interface ReadSettings {
  readonly values: Settings;
  /**
   * Where each value is from, for people: `--join`, `HEARSAY_JOIN`, `/etc/hearsay/agent.json:4`, `default`.
   */
  readonly origins: Readonly<Record<SettingName, string>>;
  /** The errors in the settings, one line each. If there are any, the agent does not start. */
  readonly problems: string[];
  /** One line for each setting that has no effect, or probably not the intended effect. */
  readonly warnings: readonly string[];
}

/** Reads the settings from flags, the environment and files, in this order of precedence. */
export function readSettings(sources: SettingsSources): ReadSettings {
  return new SettingsReader().read(sources);
}

const NO_DENIAL =
  'the ACL policy "deny" cannot be enforced, because hearsay has no ACLs. To demand a token from every HTTP client, add --http-tokens FILE; each token then allows everything. To let in everybody on this machine, remove the policy';

interface Given {
  readonly value: unknown;
  readonly from: string;
}

class SettingsReader {
  readonly #inFiles = new Map<SettingName, Given>();
  /** Entries of settings folders that were not read. */
  readonly #skipped: string[] = [];
  /** Where Consul's ACLs are set to deny by default. */
  #denial: string | undefined;
  readonly #problems: string[] = [];
  readonly #warnings: string[] = [];

  read({ flags, env, files }: SettingsSources): ReadSettings {
    for (const file of files.flatMap((path) => this.#filesOf(path))) {
      for (const entry of this.#entriesOf(file)) this.#take(entry, `${file}:${entry.line}`);
    }
    this.#warnings.push(...unknownVariables(env));
    const all = allSettings().map(([name, setting]) => {
      const given = this.#fromFlag(name, flags) ?? this.#fromVariable(name, env) ?? this.#inFiles.get(name);
      return { name, ...(given ?? { value: setting.default, from: 'default' }) };
    });
    const values = Object.fromEntries(all.map(({ name, value }) => [name, value])) as Settings;
    const origins = Object.fromEntries(all.map(({ name, from }) => [name, from])) as ReadSettings['origins'];
    this.#nameSkipped(values);
    if (this.#denial !== undefined && values.httpTokens === undefined)
      this.#problems.push(`${this.#denial}: ${NO_DENIAL}`);
    return { values, origins, problems: this.#problems, warnings: this.#warnings };
  }

  #fromFlag(name: SettingName, flags: SettingsSources['flags']): Given | undefined {
    const from = flagOf(name) as string;
    let given: Given | undefined;
    for (const one of flags[name] === undefined ? [] : [flags[name]].flat()) {
      const value = this.#checked(name, typeof one === 'string' ? withoutLineEnds(one) : one, 'flag', from);
      if (value !== undefined) given = { value: merged(name, given?.value, value), from };
    }
    return given;
  }

  #fromVariable(name: SettingName, env: SettingsSources['env']): Given | undefined {
    const from = variableOf(name);
    const text = from && variable(from, env);
    const value = text ? this.#checked(name, text, 'variable', from) : undefined;
    return value === undefined ? undefined : { value, from: from as string };
  }

  #checked(name: SettingName, given: unknown, source: Place['source'], from: string): unknown {
    const { kind, isSecret, shown } = SETTINGS[name] as Setting;
    try {
      return kind.read(given, { source, warn: (message) => this.#warnings.push(`${from}: ${message}`) });
    } catch (error) {
      if (!(error instanceof SettingRefusal)) throw error;
      // A refused handler or seed may be a command with a token, and a failed reload is logged.
      const detailed =
        shown && error.value ? `${error.message}, got ${describe(shownCommand(error.value))}` : error.detailed;
      this.#problems.push(`${from}: ${isSecret ? error.message : detailed}`);
      return undefined;
    }
  }

  #filesOf(path: string): string[] {
    try {
      if (!statSync(path).isDirectory()) return [path];
      // Kubernetes keeps the files of a mounted ConfigMap in folders named `..*`, and links to them.
      const names = readdirSync(path).filter((name) => !name.startsWith('..'));
      const paths = names.sort().map((name) => join(path, name));
      const isRead = (file: string): boolean => /\.(jsonc?|hcl)$/i.test(file);
      this.#skipped.push(...paths.filter((file) => !isRead(file)));
      return paths.filter(isRead);
    } catch (error) {
      this.#problems.push(`--config: ${(error as Error).message}`);
      return [];
    }
  }

  /**
   * Warns about the files in settings folders that were skipped. There is no warning for a file that a setting refers
   * to, such as the keys file, because that file is in use although it holds no settings.
   */
  #nameSkipped({ keysFile, httpTokens, httpCertificate, httpKey, dataDir }: Settings): void {
    const history = keysFile && historyPath(keysFile);
    const used = [keysFile, history, httpTokens, httpCertificate, httpKey, dataDir].map(
      (path) => path && resolve(path),
    );
    for (const file of this.#skipped) {
      if (used.includes(resolve(file))) continue;
      this.#warnings.push(`${file} is not read: of a folder, only the files *.json, *.jsonc and *.hcl are`);
    }
  }

  #entriesOf(file: string): Entry[] {
    try {
      return readEntries(readText(file), (message) => this.#warnings.push(message));
    } catch (error) {
      if (!(error instanceof InputError)) throw error;
      this.#problems.push(error.cause ? `--config: ${error.message}` : error.message);
      return [];
    }
  }

  /**
   * Applies one key of a file. Keys of Serf and Consul are matched before our own settings. Otherwise Consul's
   * `verify_incoming`, which is about TLS, would be taken for our `verifyIncoming`, which is about gossip encryption.
   */
  #take({ key, value }: Entry, from: string): void {
    const why = whyUnused(key);
    if (deniesByDefault(key, value)) this.#denial = from;
    const translated = Object.hasOwn(FOREIGN_SETTINGS, key.toLowerCase())
      ? FOREIGN_SETTINGS[key.toLowerCase()]
      : undefined;
    const name = translated?.[0] ?? settingNamed(key);
    if (why !== undefined) this.#warnings.push(`${from}: ${why}`);
    else if (name === undefined) this.#problems.push(`${from}: ${key} is not a setting${suggestion(key)}`);
    else if (!isUnset(key, value)) this.#add(name, translated ? translated[1](value) : value, from, key);
  }

  #add(name: SettingName, given: unknown, from: string, key: string): void {
    const value = this.#checked(name, given, 'file', `${from}: ${key}`);
    if (value === undefined) return;
    const before = this.#inFiles.get(name);
    const isMerged = before && (SETTINGS[name] as Setting).kind.merge;
    this.#inFiles.set(name, {
      value: merged(name, before?.value, value),
      from: isMerged ? `${before.from}, ${from}` : from,
    });
  }
}

/** Lists and pairs are merged. For all other settings the last value wins. */
function merged(name: SettingName, before: unknown, value: unknown): unknown {
  const { merge } = (SETTINGS[name] as Setting).kind;
  return merge && before !== undefined ? merge(before, value) : value;
}

function suggestion(key: string): string {
  const meant = closest(
    key,
    allSettings().flatMap(([name, { aliases = [] }]) => [name, ...aliases]),
  );
  return meant === undefined ? '' : `, did you mean "${meant}"?`;
}
