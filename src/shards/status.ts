import type { Context } from './context.ts';
import { type Host, SINGLETON, STAGE, type View } from './hosts.ts';
import { isStatusReply, type StatusReply } from './messages.ts';
import type { ShardHostStatus, ShardsStatus } from './types.ts';

/** Asks all hosts what they have. */
export async function surveyStatus(context: Context): Promise<ShardsStatus> {
  const { view } = context.hosts;
  const replies = await Promise.all(
    view.all.map(async ({ name }) => {
      const reply = await context.control(name, { what: 'status', digest: view.digest }, isStatusReply);
      const fields = 'record' in reply ? reply.fields : undefined;
      context.hosts.learnAll(fields?.hosts ?? []);
      return fields;
    }),
  );
  const hosts = view.all.map((host, i) => hostStatus(view, host, replies[i]));
  const unavailable = view.size - new Set(hosts.flatMap(({ open }) => open)).size;
  const isAgreed = view.all.every((host, i) => host.count !== view.count || replies[i]?.digest === view.digest);
  const isAtRest = hosts.every(({ state, moving }) => state !== 'noQuorum' && moving.length === 0);
  return {
    name: context.name,
    isSingleton: view.count === SINGLETON,
    count: view.size,
    isSettled: view.hasTakers && unavailable === 0 && isAgreed && isAtRest && context.hosts.view === view,
    unavailable,
    hosts: hosts.sort((a, b) => (a.name < b.name ? -1 : 1)),
  };
}

function hostStatus(view: View, { name, count, stage }: Host, reply: StatusReply | undefined): ShardHostStatus {
  if (count !== view.count) return { name, state: 'mismatched', open: [], moving: [] };
  if (!reply) return { name, state: 'silent', open: [], moving: [] };
  const copies = reply.copies
    .filter(([id]) => id < view.size)
    .map(([id, phase]) => ({ id, phase, target: view.target(id)?.name ?? '' }))
    .sort((a, b) => a.id - b.id);
  return {
    name,
    state: stage === STAGE.draining ? 'draining' : reply.hasQuorum ? 'serving' : 'noQuorum',
    open: copies.filter(({ phase }) => phase === 'open').map(({ id }) => id),
    moving: copies.filter(({ phase, target }) => phase !== 'open' || target !== name),
  };
}
