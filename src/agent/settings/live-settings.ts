import { HearsayError } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import type { AgentLogbook } from '../log.ts';
import type { ReadSettings } from './read.ts';
import { shownSettings } from './show.ts';
import { allSettings, type SettingName, type Settings } from './table.ts';

/** The settings in use. They can be reloaded while the agent runs, and some of them take effect at once. */
export class LiveSettings {
  #read: ReadSettings;
  readonly #readAgain: () => ReadSettings;
  readonly #log: AgentLogbook;

  constructor(read: ReadSettings, readAgain: () => ReadSettings, log: AgentLogbook) {
    this.#read = read;
    this.#readAgain = readAgain;
    this.#log = log;
  }

  get values(): Settings {
    return this.#read.values;
  }

  /** The settings for display: each value with its origin, and with secrets redacted. */
  get shown(): AgentContext['settings'] {
    return shownSettings(this.#read);
  }

  /** Returns the settings that have changed and taken effect. Throws when one is invalid, and then changes nothing. */
  reload(): readonly SettingName[] {
    const next = this.#readAgain();
    if (next.problems.length > 0) throw new HearsayError('ERR_CONFIG_INVALID', next.problems.join('; '));
    for (const warning of next.warnings) this.#log.warn({}, warning);
    const { values, origins } = this.#read;
    const live: SettingName[] = [];
    for (const [name, { isLive }] of allSettings()) {
      if (JSON.stringify(values[name]) === JSON.stringify(next.values[name])) continue;
      if (isLive) live.push(name);
      else this.#log.warn({}, `the new value of ${name} takes effect after a restart`);
    }
    const pick = (from: Readonly<Record<SettingName, unknown>>): object =>
      Object.fromEntries(live.map((name) => [name, from[name]]));
    this.#read = {
      ...this.#read,
      values: { ...values, ...pick(next.values) },
      origins: { ...origins, ...pick(next.origins) },
    };
    return live;
  }
}
