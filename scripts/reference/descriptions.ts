// Finds the entries of the reference that have no description. TypeDoc's own validation would also demand one
// for each field of an inline type, which the entry with that type describes.

/** The part of TypeDoc's Reflection that is used here. Its own types are only installed below out/. */
export interface Entry {
  readonly name: string;
  readonly variant: string;
  readonly parent?: Entry;
  readonly children?: readonly Entry[];
  readonly type?: { readonly declaration?: { readonly signatures?: readonly Entry[] } };
  comment?: { hasVisibleComponent(): boolean };
  getAllSignatures(): Entry[];
  getFullName(): string;
}

function isDescribed(entry: Entry): boolean {
  const parts = [entry, ...entry.getAllSignatures(), ...(entry.type?.declaration?.signatures ?? [])];
  return parts.some(({ comment }) => comment?.hasVisibleComponent());
}

/** The pages, exports and members below `parent` that lack a description. */
export function bareEntries(parent: Entry): Entry[] {
  return (parent.children ?? [])
    .filter(({ name, variant }) => name !== 'constructor' && variant !== 'reference')
    .flatMap((entry) => [...(isDescribed(entry) ? [] : [entry]), ...bareEntries(entry)]);
}
