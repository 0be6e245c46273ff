import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { MapEntries, MapEntry, MapSummary } from '../../view/messages.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Glyph } from '../parts/glyph.tsx';
import { Opened } from '../parts/opened.tsx';
import { Table } from '../parts/table.tsx';
import { ask } from '../state/agent.ts';
import { now } from '../state/live.ts';
import type { Picture } from '../state/picture.ts';
import { formatRoute } from '../state/route.ts';
import { go, route } from '../state/shell.ts';
import { age, errorMessage, num, size } from '../text.ts';

/** The maps that hearsay itself uses, and what they hold. */
const INTERNAL: Readonly<Record<string, string>> = {
  'hearsay.services': 'internal: the records behind Services',
  'hearsay.shards': 'internal: the hosts behind Shards',
  'hearsay.kv': 'the KV store',
};

/** Replicated maps: which there are, whether their copies are equal, and what is in one. */
export function MapsView({ picture }: { readonly picture: Picture }) {
  const maps = useAnswer<readonly MapSummary[]>('maps', () => 5000);
  const names = useAnswer<readonly string[]>('map-names', () => 30_000, picture.summary.alive);
  const trouble = useSignal('');
  // Opens a map at the agent. The agent has no replica of a program's map until somebody asks to see it.
  const open = async (name: string): Promise<void> => {
    try {
      await ask(`maps/${encodeURIComponent(name)}?existing`, { method: 'POST' });
      go('data', name);
      trouble.value = '';
      maps.again();
    } catch (error) {
      trouble.value = errorMessage(error);
    }
  };
  const others = (names.value ?? []).filter((name) => maps.value?.every((map) => map.name !== name));
  return (
    <>
      <div class="bar">
        <h2>Replicated maps</h2>
        <span class="soft">Every member that opens a map holds all of it.</span>
        <OpenMap agent={picture.agent.name} open={open} />
      </div>
      {trouble.value && <p class="warn">{trouble.value}</p>}
      <Part what="The list of maps" answer={maps}>
        {(all) => (all.length + others.length > 0 ? <Maps maps={all} others={others} fetch={open} /> : <Empty />)}
      </Part>
    </>
  );
}

/**
 * A form that opens a map by name. It is needed because the list of names may be incomplete: in a large cluster, only
 * some members are asked for their maps.
 */
function OpenMap({ agent, open }: { readonly agent: string; open(name: string): Promise<void> }) {
  const name = useSignal('');
  const submit = (event: Event): void => {
    event.preventDefault();
    if (name.value !== '') void open(name.value);
    name.value = '';
  };
  return (
    <form class="push" onSubmit={submit}>
      <input
        class="search"
        placeholder="Name of another map"
        aria-label="Name of another map"
        value={name.value}
        onInput={({ currentTarget }) => {
          name.value = currentTarget.value;
        }}
      />{' '}
      <button type="submit" class="link" title={`${agent} gets a copy of it`}>
        Open
      </button>
    </form>
  );
}

function Empty() {
  return (
    <div class="blank">
      <p>No map is open on this member.</p>
      <p>
        <code>cluster.map('settings').set('limit', '100')</code>
      </p>
      <p class="soft">A program that does this has the same map on every member. Open it here by its name.</p>
    </div>
  );
}

interface MapsProps {
  readonly maps: readonly MapSummary[];
  /** The maps that only other members hold. */
  readonly others: readonly string[];
  fetch(name: string): Promise<void>;
}

const isInternal = ({ name }: { readonly name: string }): number => Number(Object.hasOwn(INTERNAL, name));

/** The maps of programs come first, and the records of the registry are shown only on request. */
function Maps({ maps, others, fetch }: MapsProps) {
  const rows = [...maps.map((map) => ({ name: map.name, map })), ...others.map((name) => ({ name, map: undefined }))];
  rows.sort((a, b) => isInternal(a) - isInternal(b) || (a.name < b.name ? -1 : 1));
  const usual = rows.find(({ name, map }) => map && (!isInternal(map) || (name === 'hearsay.kv' && map.keys > 0)))?.map;
  const open = maps.find(({ name }) => name === route.value.item) ?? usual;
  return (
    <>
      <Table class="stack" columns={{ Map: '', Keys: 'num', Size: 'num', 'Last change': 'num', Copies: '' }}>
        {rows.map(({ name, map }) => (
          <tr key={name} aria-selected={name === open?.name}>
            <td class="name">
              {map ? (
                <a class="link" href={formatRoute({ view: 'data', item: name })}>
                  <b>{name}</b>
                </a>
              ) : (
                <button type="button" class="link" onClick={() => fetch(name)}>
                  <b>{name}</b>
                </button>
              )}
              {Object.hasOwn(INTERNAL, name) && <span class="soft"> {INTERNAL[name]}</span>}
            </td>
            <td class="num" data-unit={map && ' keys'}>
              {map && num(map.keys)}
            </td>
            <td class="num">{map && size(map.bytes)}</td>
            <td class="num" data-lead={map && 'last change '}>
              {map && (map.lastChangeAt > 0 ? `${age(now.value - map.lastChangeAt)} ago` : 'not known')}
            </td>
            <td class="whole">
              {map ? <Copies {...map} /> : <span class="soft">at other members; open to copy it</span>}
            </td>
          </tr>
        ))}
      </Table>
      {open && <Entries key={open.name} map={open} />}
    </>
  );
}

function Copies({ compared, same }: Pick<MapSummary, 'compared' | 'same'>) {
  if (compared === 0) return <span class="soft">not compared yet</span>;
  return (
    <>
      <Glyph shape={same === compared ? 'answered' : 'blocked'} /> {num(same)} of {num(compared)} compared are equal
    </>
  );
}

/** The contents of a map, a hundred keys at a time. */
function Entries({ map }: { readonly map: MapSummary }) {
  const prefix = useSignal('');
  const pages = useSignal(1);
  const entries = useSignal<readonly MapEntry[]>([]);
  const isMore = useSignal(false);
  const trouble = useSignal('');
  useEffect(() => {
    let isOver = false;
    const load = async (): Promise<void> => {
      const all: MapEntry[] = [];
      let hasMore = true;
      for (let page = 0; page < pages.value && hasMore; page++) {
        const next = await ask<MapEntries>(
          entriesPath(map.name, { prefix: prefix.value, after: all.at(-1)?.key ?? '' }),
        );
        if (isOver) return;
        all.push(...next.entries);
        hasMore = next.isMore;
      }
      [entries.value, isMore.value, trouble.value] = [all, hasMore, ''];
    };
    load().catch((error: unknown) => {
      if (!isOver) trouble.value = errorMessage(error);
    });
    return () => {
      isOver = true;
    };
  }, [prefix.value, pages.value, map.lastChangeAt, map.keys]);
  return (
    <section class="entries">
      <div class="bar">
        <Opened item={route.value.item}>{map.name}</Opened>
        <input
          class="search"
          type="search"
          placeholder="Key prefix"
          aria-label="Key prefix"
          value={prefix.value}
          onInput={({ currentTarget }) => {
            prefix.value = currentTarget.value;
            pages.value = 1;
          }}
        />
      </div>
      {trouble.value && <p class="warn">The entries could not be loaded: {trouble.value}</p>}
      {entries.value.length === 0 && !trouble.value && (
        <p class="soft">{prefix.value ? 'No key has this prefix.' : 'The map is empty.'}</p>
      )}
      {entries.value.length > 0 && (
        <Table class="stack values" columns={{ Key: '', Value: '', 'Written by': '', Age: 'num' }}>
          {entries.value.map((entry) => (
            <tr key={entry.key}>
              <td class="name">{entry.key}</td>
              <td class="whole">
                <Value map={map.name} entry={entry} />
              </td>
              <td class="name" data-lead="by ">
                <a class="link" href={formatRoute({ view: 'members', item: entry.by })}>
                  {entry.by}
                </a>
              </td>
              <td class="num" data-unit=" ago">
                {age(now.value - entry.at)}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {isMore.value && (
        <button type="button" class="link" onClick={() => pages.value++}>
          Show more
        </button>
      )}
    </section>
  );
}

function entriesPath(map: string, query: Record<string, string>): string {
  return `maps/${encodeURIComponent(map)}?${new URLSearchParams(query)}`;
}

/** A value, or its beginning with a button that shows all of it. */
function Value({ map, entry }: { readonly map: string; readonly entry: MapEntry }) {
  const isWhole = useSignal(false);
  const { text, bytes, isCut } = entry;
  if (text === undefined) return <span class="soft">{size(bytes)} of data</span>;
  if (!isCut) return <pre>{text}</pre>;
  return (
    <>
      {isWhole.value ? <WholeValue map={map} entry={entry} /> : <pre>{text}…</pre>}
      <button
        type="button"
        class="soft link"
        onClick={() => {
          isWhole.value = !isWhole.value;
        }}
      >
        {isWhole.value ? 'Show less' : `Show all ${size(bytes)}`}
      </button>
    </>
  );
}

function WholeValue({ map, entry: { key, at } }: { readonly map: string; readonly entry: MapEntry }) {
  const whole = useAnswer<MapEntries>(entriesPath(map, { key }), () => 0, at);
  return (
    <Part what="The value" answer={whole}>
      {({ entries: [one] }) =>
        one?.text === undefined ? (
          <p class="soft">{one ? 'The rest is not text.' : 'It was deleted.'}</p>
        ) : (
          <pre>{one.text}</pre>
        )
      }
    </Part>
  );
}
