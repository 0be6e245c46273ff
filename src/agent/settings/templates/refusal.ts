import { SettingRefusal } from '../kinds.ts';

export function refusal(why: string): SettingRefusal {
  return new SettingRefusal(`address template: ${why}`);
}

/** Returns the table's entry for a name, or throws a SettingRefusal when there is none. */
export function lookUp<T>(table: Readonly<Record<string, T>>, name: string): T {
  if (Object.hasOwn(table, name)) return table[name] as T;
  throw refusal(`${JSON.stringify(name)} is not supported; use ${Object.keys(table).join(', ')}, or a plain address`);
}
