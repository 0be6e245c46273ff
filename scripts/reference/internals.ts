// Removes what TypeDoc shows of the implementation: placeholders for destructured parameters, and base classes
// that are not exported.
import { isUnlisted, type TypeReference } from './named-types.ts';

interface Type extends TypeReference {
  readonly typeArguments?: readonly Type[];
  visit(visitor: unknown): void;
}

/** The part of TypeDoc's Reflection that is used here. */
export interface Reflection {
  name: string;
  readonly flags: { readonly isOptional: boolean };
  readonly type?: Type;
  extendedTypes?: readonly Type[];
  typeHierarchy?: unknown;
  inheritedFrom?: Type;
  overwrites?: Type;
  getFullName(): string;
  getChildByName(path: readonly string[]): Reflection | undefined;
}

/** `options`, or the last word of its type: `instance` for `Pick<Instance, 'id'>`. */
function parameterName({ flags, type }: Reflection): string {
  const word = (type?.typeArguments?.[0] ?? type)?.name?.match(/[A-Z][a-z]*$/)?.[0];
  return flags.isOptional || !word ? 'options' : word.toLowerCase();
}

export function hideInternals(reflection: Reflection): void {
  if (reflection.name === '__namedParameters') reflection.name = parameterName(reflection);
  if (!reflection.inheritedFrom?.reflection) delete reflection.inheritedFrom;
  if (!reflection.overwrites?.reflection) delete reflection.overwrites;
  if (reflection.extendedTypes?.some(isUnlisted)) {
    delete reflection.extendedTypes;
    delete reflection.typeHierarchy;
  }
}
