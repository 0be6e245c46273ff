import type { ComponentChildren } from 'preact';
import { formatRoute } from '../state/route.ts';

interface TableProps {
  readonly class?: string;
  /** The class of each column's heading, by its title. */
  readonly columns: Readonly<Record<string, string>>;
  readonly children: ComponentChildren;
}

export function Table({ class: className, columns, children }: TableProps) {
  return (
    <table class={className}>
      <thead>
        <tr>
          {Object.entries(columns).map(([title, kind]) => (
            <th key={title} class={kind || undefined}>
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  );
}

/** The cell that names a row's member, and leads to it. */
export function MemberCell({ name }: { readonly name: string }) {
  return (
    <td class="name whole">
      <a class="link" href={formatRoute({ view: 'members', item: name })}>
        <b>{name}</b>
      </a>
    </td>
  );
}

/** A number. On a phone, where the table has no headings, its `unit` follows it. */
export function Figure({
  text,
  unit,
  isBad,
}: {
  readonly text: string;
  readonly unit: string;
  readonly isBad?: boolean;
}) {
  return (
    <td class={isBad ? 'num bad' : 'num'} data-unit={` ${unit}`}>
      {text}
    </td>
  );
}
