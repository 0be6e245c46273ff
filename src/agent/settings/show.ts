import { profileFor } from '../../core/protocol/base/tuning.ts';
import type { AgentContext } from '../context.ts';
import type { ReadSettings } from './read.ts';
import { allSettings } from './table.ts';

/** The settings with their origins. Secret values are replaced by their count, and commands by their first word. */
export function shownSettings({ values, origins }: ReadSettings): AgentContext['settings'] {
  return Object.fromEntries(
    allSettings().map(([name, { isSecret, shown = (entry: string) => entry }]) => {
      const given: unknown = name === 'profile' ? (values.profile ?? profileFor(values.tuning)) : values[name];
      const shownList = (list: string[]) => (isSecret ? `removed (${list.length})` : list.map(shown));
      return [name, { value: Array.isArray(given) ? shownList(given) : given, from: origins[name] }];
    }),
  );
}
