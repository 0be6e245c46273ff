// The end of a process, in one order (docs/shutdown.md). Nothing ends before the work that needs it.
//
//   shutDown()   1. announce   2. finish requests   3. finish running calls and end the shards   4. close
//   leave()      5. end the subscriptions   6. hand over, flush and leave
//
// Each step has a deadline, and warns of what it cuts off.

import { TIMER_MS_MAX } from '../../../core/util/clock.ts';
import { delay, within } from '../../../core/util/deadline.ts';
import { callLayer, type LayerCaller } from '../../../features/layers/call.ts';
import type { Registration } from '../../../features/registry/registration.ts';
import { listNames } from '../../../features/topics/flushes.ts';
import { encodeFarewell } from '../../leaf/request.ts';
import type { MemberCalls } from '../calls/member-calls.ts';
import type { ClusterMaps } from '../maps/maps.ts';
import type { SendQueue } from '../messages/send-queue.ts';
import { Budget, PARTING_MS } from './budget.ts';
import { Closer } from './closer.ts';
import { ClusterWork, type WorkingNode } from './cluster-work.ts';
import { Entry } from './entry.ts';
import { LEAVE_MS, type ShutdownPlan } from './shutdown-options.ts';

/** The parts of a node that take part in its end. */
export interface EndingNode extends LayerCaller, WorkingNode {
  readonly calls: MemberCalls;
  readonly sendQueue: SendQueue;
  instances(): readonly Registration[];
  maps(): ClusterMaps | undefined;
  isStopped(): boolean;
  announceLeave(timeoutMs: number): Promise<unknown>;
  /** Runs leave() below, unless it runs already. */
  leave(workMs: number): Promise<void>;
  stop(): Promise<void>;
}

/** A step that fails does not stop the later ones; its error is thrown last. */
export async function shutDown(node: EndingNode, plan: ShutdownPlan): Promise<void> {
  const { clock, shards } = node;
  const { closables, delayMs, timeoutMs, rejectOnLoss } = plan;
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  const budget = new Budget(clock, timeoutMs, delayMs);
  const entries = closables.map((closable, i) => new Entry(closable, i));
  const later = entries.splice(entries.findLastIndex(({ isServer }) => isServer) + 1);
  const isMoreToClose = later.length > 0 || entries.some((one) => one.isFramework);
  let work: ClusterWork | undefined;
  let finished: Promise<void> | undefined;
  const workMs = (): number => Math.max(LEAVE_MS / 2, work?.leftMs ?? budget.sharedMs ?? 0);
  // A wrapper whose close() must begin during step 2 brings step 3 forward.
  const finishWork = (): Promise<void> => {
    work ??= new ClusterWork(node, workMs());
    finished ??= work.beforeClosing(entries.length > 0, isMoreToClose).catch(onError);
    return finished;
  };
  const hasShards = (): boolean => shards.stats?.some(({ open }) => open > 0) === true;
  const warn = ({ name }: Entry, what: string): void =>
    node.warn('HEARSAY_SHUTDOWN', { entry: name }, `${name} ${what}`);
  const closer = new Closer({ clock, budget, warn, onError, finishWork, hasShards });

  // 1. Announce, and keep serving until the callers know. Instances with another key belong to attached leaves, whose
  // processes keep running. Shards move meanwhile, since running requests reach them on any host.
  const own = node.instances().filter(({ key, name, port }) => key === `${name}:${port}`);
  const waits = [shards.handOver(), ...own.map((one) => one.drain()), delayMs > 0 ? delay(clock, delayMs) : undefined];
  await Promise.all(waits.map((wait) => wait?.catch(onError)));

  // 2. Finish requests. Adjacent servers are all drained before one is closed, since it may own a pool that they share.
  const drained: Entry[] = [];
  for (const entry of entries) {
    if (entry.isServer) await closer.drain(entry, entry === entries.at(-1)).then(() => drained.push(entry));
    else for (const one of [...drained.splice(0), entry]) await closer.close(one);
  }

  // 3. and 4. With nothing to close, leave() finishes the work.
  if (closables.length > 0) await finishWork();
  for (const entry of [...drained, ...later]) await closer.close(entry);

  await node
    .leave(workMs())
    .then(() => rejectOnLoss && shards.assertNoLoss())
    .catch(onError);
  if (errors.length > 1) throw new AggregateError(errors, `shutdown: ${errors.map(String).join('; ')}`);
  if (errors.length > 0) throw errors[0];
}

/** Stops the node in any case. A `timeoutMs` of 0 means no limit. */
export async function leave(node: EndingNode, timeoutMs: number, lingerMs: number, workMs: number): Promise<void> {
  const { clock } = node;
  const work = new ClusterWork(node, workMs);
  try {
    // 5. This comes first, because listeners and the callbacks of shards may write to maps, and publish.
    await work.end();
    if (node.isStopped()) return;
    // 6. Hand over the maps, flush, and leave.
    const flushAndLeave = async (leftMs: number): Promise<void> => {
      const beganMs = clock.now();
      await flush(node, timeoutMs || TIMER_MS_MAX);
      if (!node.isStopped())
        await node.announceLeave(Math.ceil(Math.max(leftMs / 2, leftMs - (clock.now() - beganMs))));
    };
    await (node.maps()?.beforeLeaving(timeoutMs, flushAndLeave) ?? flushAndLeave(timeoutMs));
    if (lingerMs > 0 && !node.isStopped()) await delay(clock, lingerMs);
    // Requests and broadcasts kept arriving until the others knew of the leave, and their calls may still run.
    if (!node.isStopped()) await work.finishCalls();
    await node.calls.goodbye(timeoutMs);
    await dismissLeaves(node);
  } finally {
    await node.stop();
  }
}

async function flush({ clock, pubSub, calls, sendQueue, warn }: EndingNode, timeoutMs: number): Promise<void> {
  const endMs = clock.now() + timeoutMs / 2;
  const leftMs = (): number => Math.max(1, Math.floor(endMs - clock.now()));
  const published = pubSub.close(timeoutMs);
  // A message that its link hands back goes into the send queue, so that comes last.
  await calls.flushed(leftMs());
  const isSent = sendQueue.isIdle || (await sendQueue.sent(leftMs()));
  const members = await published;
  if (isSent && members.length === 0) return;
  const to = members.length > 0 ? ` to ${listNames(members)}` : '';
  const message = `this node leaves before all its messages are sent${to}; give leave() a longer \`timeoutMs\``;
  warn('HEARSAY_MESSAGES_UNSENT', { timeoutMs, members }, message);
}

async function dismissLeaves(node: EndingNode): Promise<void> {
  if (node.pubSub.isStopped) return;
  node.pubSub.stop();
  // The call fails when the node takes no leaves.
  const dismissed = callLayer(node, 'leaves', 'dismiss', encodeFarewell(node.pubSub.losses)).catch(() => undefined);
  await within(node.clock, PARTING_MS, dismissed);
}
