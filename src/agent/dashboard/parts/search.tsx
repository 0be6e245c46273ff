import { search } from '../state/shell.ts';

/** The search field of a view. The key `/` focuses it. */
export function Search({ label }: { readonly label: string }) {
  return (
    <input
      class="search"
      type="search"
      placeholder={label}
      aria-label={label}
      value={search.value}
      onInput={({ currentTarget }) => {
        search.value = currentTarget.value;
      }}
    />
  );
}
