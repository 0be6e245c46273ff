// Removes what TypeDoc shows of the implementation: placeholders for destructured parameters, and a base class
// that is not exported.

interface Type {
  readonly name?: string;
  readonly typeArguments?: readonly Type[];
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
}

const PRIVATE_BASE = /^Owned\b/;

/** `options`, or the last word of its type: `instance` for `Pick<Instance, 'id'>`. */
function parameterName({ flags, type }: Reflection): string {
  const word = (type?.typeArguments?.[0] ?? type)?.name?.match(/[A-Z][a-z]*$/)?.[0];
  return flags.isOptional || !word ? 'options' : word.toLowerCase();
}

export function hideInternals(reflection: Reflection): void {
  if (reflection.name === '__namedParameters') reflection.name = parameterName(reflection);
  if (PRIVATE_BASE.test(reflection.inheritedFrom?.name ?? '')) delete reflection.inheritedFrom;
  if (PRIVATE_BASE.test(reflection.overwrites?.name ?? '')) delete reflection.overwrites;
  if (PRIVATE_BASE.test(reflection.extendedTypes?.[0]?.name ?? '')) {
    delete reflection.extendedTypes;
    delete reflection.typeHierarchy;
  }
}
