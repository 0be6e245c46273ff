import { EventBuffer } from '../../core/util/event-buffer.ts';
import { parseInteger } from '../../core/util/parse.ts';
import { printable } from '../../core/util/printable.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, json, jsonLines, parameter, type Route } from '../http/port.ts';
import { refusing } from './actions.ts';

/** One progress line in the streamed answer to `POST /v1/hearsay/prune`. Only the last line has the field `pruned`. */
export interface PruneLine {
  readonly done: number;
  readonly total: number;
  readonly pruned?: number;
}

/** The answer to `POST /v1/hearsay/reachability`. */
export interface ReachabilityAnswer {
  /** Round trips of the members that have answered, by name, ms. */
  readonly answered: Readonly<Record<string, number>>;
  readonly missing: readonly string[];
  /**
   * The result of comparing all members' member lists. `differ` counts the members whose list is different, and
   * `behind` names some of them.
   */
  readonly agreement: {
    readonly answered: number;
    readonly same: number;
    readonly differ: number;
    readonly behind: readonly string[];
  };
}

/** Routes for operators that concern the whole cluster. */
export function adminRoutes({ cluster, catalog, log }: AgentContext): readonly Route[] {
  const { admin } = cluster;
  /** Concurrent requests share one result, so all members are pinged only once. */
  let reaching: Promise<ReachabilityAnswer> | undefined;
  return [
    {
      method: 'POST',
      path: '/v1/hearsay/reachability',
      access: 'read',
      summary: 'Pings all members, and compares their member lists.',
      handle: () =>
        refusing(async () => {
          reaching ??= reach().finally(() => {
            reaching = undefined;
          });
          return json(await reaching);
        }),
    },
    {
      method: 'GET',
      path: '/v1/hearsay/rtt/:from/:to',
      access: 'read',
      summary: 'Estimates the round trip between two members in ms. null: one of them was not probed yet.',
      handle: ({ params }) =>
        refusing(async () => {
          const ends = [params['from'], params['to']].map((name) => memberNamed(name as string));
          return json({ ms: (await cluster.rtt(...(ends as [string, string]))) ?? null });
        }),
    },
    {
      method: 'POST',
      path: '/v1/hearsay/prune',
      access: 'write',
      summary: 'Marks all failed members as left. Streams its progress as JSON lines.',
      query: { olderThanMs: 'Only members that failed at least this long ago.' },
      handle: ({ query, caller: { signal } }) => {
        const toMs = (text: string) => parseInteger(text, 0, Number.MAX_SAFE_INTEGER);
        return jsonLines(prune(parameter(query, 'olderThanMs', 'a whole number from 0 up', toMs) ?? 0, signal));
      },
    },
    {
      method: 'PUT',
      path: '/v1/agent/force-leave/:node',
      access: 'write',
      summary: 'Marks one failed member as left.',
      handle: ({ params }) =>
        refusing(async () => {
          if ((await catalog.earlier.prune((name) => name === params['node'])) > 0) return json({ pruned: 1 });
          const name = memberNamed(params['node'] as string);
          const { status } = cluster.member(name) ?? {};
          if (status === 'alive' || status === 'suspect')
            throw new HttpError(409, `${printable(name)} has not failed.`);
          return json({ pruned: status === 'dead' ? await admin.prune({ names: [name] }) : 0 });
        }),
    },
  ];

  async function reach(): Promise<ReachabilityAnswer> {
    const [{ answered, missing }, agreement] = await Promise.all([
      admin.reachability(),
      admin.agreement({ ask: 'all' }),
    ]);
    return { answered: Object.fromEntries(answered), missing, agreement };
  }

  function memberNamed(name: string): string {
    if (cluster.member(name)) return name;
    throw new HttpError(404, `There is no member ${JSON.stringify(name)}.`);
  }

  function prune(olderThanMs: number, signal: AbortSignal): AsyncIterable<PruneLine> {
    const lines = new EventBuffer<PruneLine>(16, () => undefined);
    let last = { done: 0, total: 0 };
    const onProgress = (progress: typeof last): void => {
      last = progress;
      lines.push(progress);
    };
    const ofEarlier = catalog.earlier.prune((_, failedAt) => Date.now() - failedAt >= olderThanMs);
    void Promise.all([admin.prune({ olderThanMs, signal, onProgress }), ofEarlier])
      .then(([pruned, earlier]) => lines.push({ ...last, pruned: pruned + earlier }))
      .catch((err: unknown) => log.error({ err }, 'failed members could not be pruned'))
      .finally(() => lines.close());
    return lines;
  }
}
