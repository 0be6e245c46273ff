import type { ClusterMap } from '../../index.ts';
import type { Clock } from '../../util/clock.ts';
import { refusing } from '../api/actions.ts';
import { HttpError, json } from '../http/answers.ts';
import type { HttpRequest, Route } from '../http/port.ts';
import { isOn } from '../http/query.ts';
import { entriesBelow, type KvEntry, readEntry, VALUE_BYTES_MAX, writeEntry } from '../services/kv-store.ts';
import { answerList, type ConsulContext, LISTED } from './asked.ts';

/** What one answer may have of values. */
const ANSWER_BYTES_MAX = 16 << 20;
/** Writing only if nobody else has is what a map without consensus cannot promise. */
const NEED_CONSENSUS = ['cas', 'acquire', 'release'] as const;

/** `/v1/kv`: keys and values that all agents share. */
export function kvRoutes(context: ConsulContext, clock: Clock): readonly Route[] {
  const store = context.kv;
  const path = '/v1/kv/*key';
  return [
    {
      method: 'GET',
      path,
      access: 'read',
      summary: 'Gives the value of a key, or all keys that begin so.',
      query: {
        raw: 'Only the value itself.',
        recurse: 'All keys that begin so, with their values.',
        keys: 'The same without values.',
        separator: 'With keys: what comes behind this is left out, such as /.',
        ...LISTED,
      },
      handle: async (request) => {
        const { query, params } = request;
        const key = params['key'] as string;
        const map = await store.open();
        const isList = isOn(query, 'recurse') || isOn(query, 'keys');
        const answer = await answerList(context, request, {
          about: `kv/${key}`,
          isPrefix: isList,
          read: () =>
            isList ? listed(map, key, query) : [readEntry(map, key)].flatMap((one) => (one ? toPair(one) : [])),
          indexOf: ([only]) => (isList || typeof only !== 'object' ? undefined : only.ModifyIndex),
        });
        if (answer.body.length === '[]'.length) return { ...answer, status: 404, body: '' };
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
          const { key, query } = writable(request);
          const flags = Number(query.get('flags') ?? 0);
          if (key === '') throw new HttpError(400, 'The path has no key, as in /v1/kv/app/limit.');
          if (!Number.isSafeInteger(flags) || flags < 0)
            throw new HttpError(400, `flags: expected a whole number up to ${Number.MAX_SAFE_INTEGER}`);
          if (request.body.length > VALUE_BYTES_MAX)
            throw new HttpError(413, `A value may have ${VALUE_BYTES_MAX} bytes, because every agent holds it.`);
          writeEntry(await store.open(), key, request.body, flags, clock.wallMs());
          return json(true);
        }),
    },
    {
      method: 'DELETE',
      path,
      access: 'local',
      summary: 'Deletes a key.',
      query: { recurse: 'Deletes all keys that begin so.' },
      handle: (request) =>
        refusing(async () => {
          const { key, query } = writable(request);
          const map = await store.open();
          if (!isOn(query, 'recurse')) map.delete(key);
          else for (const one of [...map.keys({ prefix: key })]) map.delete(one);
          return json(true);
        }),
    },
  ];
}

function writable({ params, query }: HttpRequest): { readonly key: string; readonly query: URLSearchParams } {
  for (const name of NEED_CONSENSUS) {
    if (query.has(name))
      throw new HttpError(501, `${name}: this needs consensus, which hearsay does not have. Nothing was written.`);
  }
  return { key: params['key'] as string, query };
}

function listed(map: ClusterMap, prefix: string, query: URLSearchParams) {
  if (isOn(query, 'keys')) return [...new Set(keysOf(map, prefix, query.get('separator') ?? ''))].sort();
  const entries = entriesBelow(map, prefix);
  const bytes = entries.reduce((sum, { value }) => sum + value.length, 0);
  if (bytes <= ANSWER_BYTES_MAX) return entries.map(toPair);
  throw new HttpError(
    413,
    `${entries.length} keys begin so, with ${bytes} bytes. Ask for a longer beginning, or for the names alone with ?keys.`,
  );
}

function* keysOf(map: ClusterMap, prefix: string, separator: string): Generator<string> {
  for (const key of map.keys({ prefix })) {
    const end = separator === '' ? -1 : key.indexOf(separator, prefix.length);
    yield end < 0 ? key : key.slice(0, end + separator.length);
  }
}

function toPair({ key, value, flags, createdAt, modifiedAt }: KvEntry) {
  return {
    LockIndex: 0,
    Key: key,
    Flags: flags,
    Value: value.length === 0 ? null : Buffer.from(value).toString('base64'),
    CreateIndex: createdAt,
    ModifyIndex: modifiedAt,
  };
}
