import type { Clock } from '../../core/util/clock.ts';
import type { ClusterMap } from '../../index.ts';
import { refusing } from '../api/actions.ts';
import { type BlockingQuery, isEmptyList } from '../api/blocking.ts';
import { HttpError, type HttpRequest, isOn, json, parameter, type Route } from '../http/port.ts';
import { type KvEntry, readEntry, VALUE_BYTES_MAX, writeEntry } from '../services/kv-store.ts';
import { warningHeaders } from '../system/saved-files.ts';
import { answerList, type ConsulContext, LISTED } from './asked.ts';
import { KvIndex } from './kv-index.ts';

/** Maximum number of bytes of values in one answer. */
const ANSWER_BYTES_MAX = 16 << 20;
/**
 * The query parameters that are refused, because a map without consensus cannot guarantee conditional writes or locks.
 */
const NEED_CONSENSUS = ['cas', 'acquire', 'release'] as const;

/** The entries of an answer. If `keys` is set, the answer lists only those key names, without values. */
interface Listing {
  readonly entries: readonly KvEntry[];
  readonly keys?: readonly string[];
  readonly isTooLarge?: boolean;
}

/** `/v1/kv`: keys and values that all agents share. */
export function kvRoutes(context: ConsulContext, clock: Clock): readonly Route[] {
  const index = new KvIndex(clock);
  let opening: Promise<ClusterMap> | undefined;
  const open = (): Promise<ClusterMap> => {
    opening ??= context.kv.open().then((map) => {
      index.begin(map);
      context.kv.follow((key) => {
        index.changed(map, key);
        context.blocking.notice(`kv/${key}`);
      });
      return map;
    });
    return opening;
  };
  const path = '/v1/kv/*key';
  return [
    {
      method: 'GET',
      path,
      access: 'read',
      summary: 'Returns the value of a key, or all keys with this prefix.',
      query: {
        raw: 'Only the value itself.',
        recurse: 'All keys with this prefix, and their values.',
        keys: 'The same without values.',
        separator: 'With keys: list only up to this separator, such as /.',
        ...LISTED,
      },
      handle: async (request) => {
        const { query } = request;
        const isList = isOn(query, 'recurse') || isOn(query, 'keys');
        const key = keyOf(request, isList);
        const map = await open();
        const answer = await answerList(context, request, isList ? listed(map, index, key, query) : single(map, key));
        if (answer.body.length === 0) {
          const advice = 'Ask for a longer prefix, or for the names alone with ?keys';
          throw new HttpError(413, `The keys with this prefix have more than ${ANSWER_BYTES_MAX} bytes. ${advice}.`);
        }
        // An empty result gives 404. The exception, as in Consul, is a request for the names of all keys.
        if (isEmptyList(answer) && !(key === '' && isOn(query, 'keys'))) return { ...answer, status: 404, body: '' };
        if (isList || !isOn(query, 'raw')) return answer;
        const headers = { ...answer.headers, 'content-type': 'application/octet-stream' };
        return { ...answer, headers, body: readEntry(map, key)?.value ?? '' };
      },
    },
    {
      method: 'PUT',
      path,
      access: 'local',
      summary: 'Writes the body as the value of a key.',
      query: { flags: 'A number that is kept with the value.' },
      handle: (request) =>
        refusing(async () => {
          refuseConsensus(request);
          const key = keyOf(request, false);
          const flags = parameter(request.query, 'flags', 'a whole number of up to 64 bits', parseFlags) ?? 0;
          if (request.body.length > VALUE_BYTES_MAX)
            throw new HttpError(413, `A value may have ${VALUE_BYTES_MAX} bytes, because every agent holds it.`);
          writeEntry(await open(), key, request.body, flags, index.next);
          return json(true, warningHeaders(await context.kv.commit([key])));
        }),
    },
    {
      method: 'DELETE',
      path,
      access: 'local',
      summary: 'Deletes a key.',
      query: { recurse: 'Deletes all keys with this prefix.' },
      handle: (request) =>
        refusing(async () => {
          refuseConsensus(request);
          const isRecursive = isOn(request.query, 'recurse');
          const key = keyOf(request, isRecursive);
          const map = await open();
          const keys = isRecursive ? [...map.keys({ prefix: key })] : [key];
          for (const one of keys) map.delete(one);
          return json(true, warningHeaders(await context.kv.commit(keys)));
        }),
    },
  ];
}

function refuseConsensus({ query }: HttpRequest): void {
  for (const name of NEED_CONSENSUS) {
    if (query.has(name))
      throw new HttpError(501, `${name}: this needs consensus, which hearsay does not have. Nothing was written.`);
  }
}

/** Returns the key in the request's path. It may be empty only if it is a prefix. */
function keyOf({ params: { key = '' } }: HttpRequest, isPrefix: boolean): string {
  if (key === '' && !isPrefix) throw new HttpError(400, 'The path has no key, as in /v1/kv/app/limit.');
  return key;
}

function parseFlags(text: string): bigint | undefined {
  return /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n ? BigInt(text) : undefined;
}

function single(map: ClusterMap, key: string): BlockingQuery<Listing> {
  return {
    subject: `kv/${key}`,
    read: () => ({ entries: [readEntry(map, key) ?? []].flat() }),
    indexOf: ({ entries }) => entries[0]?.modifiedAt,
    toJson,
  };
}

function listed(map: ClusterMap, index: KvIndex, prefix: string, query: URLSearchParams): BlockingQuery<Listing> {
  const read = (): Listing => {
    const entries = index.keys.below(prefix).flatMap((key) => readEntry(map, key) ?? []);
    if (isOn(query, 'keys'))
      return { entries, keys: [...new Set(keysOf(entries, prefix, query.get('separator') ?? ''))] };
    const bytes = entries.reduce((sum, { value }) => sum + value.length, 0);
    return { entries, isTooLarge: bytes > ANSWER_BYTES_MAX };
  };
  return {
    subject: `kv/${prefix}`,
    // While the prefix has no keys, a write to any key wakes the query. Spring Cloud relies on this: it watches several
    // prefixes one after another, and an empty prefix would otherwise hold up the others.
    subjectWhenEmpty: 'kv/',
    isPrefix: true,
    read,
    indexOf: ({ entries }) =>
      index.of(
        prefix,
        entries.map(({ modifiedAt }) => modifiedAt),
      ),
    toJson,
  };
}

function* keysOf(entries: readonly KvEntry[], prefix: string, separator: string): Generator<string> {
  for (const { key } of entries) {
    const end = separator === '' ? -1 : key.indexOf(separator, prefix.length);
    yield end < 0 ? key : key.slice(0, end + separator.length);
  }
}

/**
 * Writes the JSON by hand, because JSON.stringify() cannot write 64-bit flags. Returns '' for a listing that is too
 * large.
 */
function toJson({ entries, keys, isTooLarge }: Listing): string {
  if (isTooLarge) return '';
  if (keys) return JSON.stringify(keys);
  const pairs = entries.map(({ key, value, flags, createdAt, modifiedAt }) => {
    const Value = value.length === 0 ? null : Buffer.from(value).toString('base64');
    const fields = JSON.stringify({ LockIndex: 0, Key: key, Value, CreateIndex: createdAt, ModifyIndex: modifiedAt });
    return `${fields.slice(0, -1)},"Flags":${flags}}`;
  });
  return `[${pairs.join(',')}]`;
}
