// The end of a process, in one order (docs/shutdown.md). Nothing ends before the work that needs it.
//
//   1. announce   2. finish requests   3. end listeners, jobs and shards   4. close the servers   5. leave
//   6. close the later entries
//
// Each step has a deadline, and warns of what it cuts off.

import { inspect } from 'node:util';
import { TIMER_MS_MAX, type Timers } from '../../../core/util/clock.ts';
import { delay, within } from '../../../core/util/deadline.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { callLayer, type LayerCaller } from '../../../features/layers/call.ts';
import type { Registration } from '../../../features/registry/registration.ts';
import { listNames } from '../../../features/topics/confirmations.ts';
import { encodeFarewell } from '../../leaf/request.ts';
import type { MemberCalls } from '../calls/member-calls.ts';
import type { ClusterMaps } from '../maps/maps.ts';
import type { SendRouter } from '../messages/send-router.ts';
import { Budget, PARTING_MS } from './budget.ts';
import { ClusterWork, LEAST_MS, type WorkingNode } from './cluster-work.ts';
import { type DrainPort, Entry } from './entry.ts';
import type { ShutdownPlan } from './shutdown-options.ts';

/** The parts of a node that take part in its end. */
export interface EndingNode extends LayerCaller, WorkingNode {
  readonly cluster: object;
  readonly calls: MemberCalls;
  readonly sendRouter: SendRouter;
  instances(): readonly Registration[];
  maps(): ClusterMaps | undefined;
  announceLeave(timeoutMs: number): Promise<unknown>;
  /** Runs leave() below, unless it runs already. */
  leave(work: ClusterWork | undefined): Promise<void>;
  stop(): Promise<void>;
}

interface CloserPort extends Pick<DrainPort, 'finishWork' | 'hasShards'> {
  readonly clock: Timers;
  readonly budget: Budget;
  warn(entry: Entry, what: string): void;
  onError(error: unknown): void;
}

/** Drains and closes the entries of `close` within their budget, and reports those that fail or are late. */
class Closer {
  readonly #port: CloserPort;
  readonly #givenUp = new Set<Entry>();

  constructor(port: CloserPort) {
    this.#port = port;
  }

  /**
   * Runs the entries in order. Adjacent servers are all drained before one is closed, since it may own a pool that they
   * share. Resolves with the servers at the end of the list, which are not closed yet.
   */
  async drainAll(entries: readonly Entry[]): Promise<Entry[]> {
    const drained: Entry[] = [];
    for (const entry of entries) {
      if (entry.isServer) await this.#drain(entry, entry === entries.at(-1)).then(() => drained.push(entry));
      else await this.closeAll([...drained.splice(0), entry]);
    }
    return drained;
  }

  async closeAll(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) await this.#wait(entry, entry.close(), { ms: 0 });
  }

  async #drain(entry: Entry, isLastServer: boolean): Promise<void> {
    const { clock, budget, warn } = this.#port;
    // The wait for streams must not take the time of the later entries, which may save data.
    const free = { ms: 0 };
    const port = {
      ...this.#port,
      isLastServer,
      warn: (what: string) => warn(entry, what),
      onOnlyStreams: (pauseMs: number) => (free.ms += pauseMs),
    };
    const drained = entry.drain(budget.drainLimits, port);
    if (!(await this.#wait(entry, drained, free)) && budget.sharedMs !== 0) await within(clock, PARTING_MS, drained);
  }

  /** Resolves with false when it has given the work up. `free` is the part of the wait that costs no budget. */
  async #wait(entry: Entry, work: Promise<void>, free: { readonly ms: number }): Promise<boolean> {
    const { clock, budget, warn, onError } = this.#port;
    const { limitMs, sharedMs: leftMs = entry.isWorker ? Number.POSITIVE_INFINITY : limitMs } = budget;
    const beganMs = clock.now();
    const ended = work.catch((error: unknown) => {
      warn(entry, `has failed: ${inspect(error)}`);
      onError(error);
    });
    if (leftMs > 0 && (await within(clock, leftMs > TIMER_MS_MAX ? 0 : leftMs, ended))) {
      budget.spend(clock.now() - beganMs - free.ms);
      return true;
    }
    budget.onLate();
    if (leftMs === 0 && this.#givenUp.has(entry)) return false;
    const what = leftMs > 0 ? `is given up after ${limitMs} ms` : 'is started but not awaited, because the time is up';
    warn(entry, entry.isServer ? `${what}, with ${entry.cut()}` : what);
    if (this.#givenUp.size === 0)
      onError(new HearsayError('ERR_TIMEOUT', `shutdown: ${entry.name} has not finished within ${limitMs} ms`));
    this.#givenUp.add(entry);
    return false;
  }
}

/** A step that fails does not stop the later ones; its error is thrown last. */
export async function shutDown(node: EndingNode, plan: ShutdownPlan): Promise<void> {
  const { clock, shards, workers } = node;
  const { closables, delayMs, timeoutMs, rejectOnLoss } = plan;
  const errors: unknown[] = [];
  const onError = (error: unknown): void => void errors.push(error);
  const budget = new Budget(clock, timeoutMs, delayMs);
  const entries = closables.map((closable, i) => new Entry(closable, i, workers.has(closable)));
  const listed = entries.findIndex(({ closable }) => closable === node.cluster);
  const later = entries
    .splice(listed >= 0 ? listed : entries.findLastIndex(({ isServer }) => isServer) + 1)
    .filter(({ closable, isWorker }) => closable !== node.cluster && !isWorker);
  let work: ClusterWork | undefined;
  let finished: Promise<void> | undefined;
  // A wrapper whose close() must begin during step 2 brings step 3 forward.
  const finishWork = (): Promise<void> => {
    work ??= new ClusterWork(node, budget.sharedMs === undefined ? undefined : Math.max(LEAST_MS, budget.sharedMs));
    finished ??= work.finish().catch(onError);
    return finished;
  };
  const hasShards = (): boolean => shards.stats?.some(({ open }) => open > 0) === true;
  const warn = ({ name }: Entry, what: string): void =>
    node.warn('HEARSAY_SHUTDOWN', { entry: name }, `${name} ${what}`);
  const closer = new Closer({ clock: node.lastingClock, budget, warn, onError, finishWork, hasShards });

  // Announce, and keep serving until the callers know. Instances with another key belong to attached leaves, whose
  // processes keep running. Shards move meanwhile, since running requests reach them on any host.
  const own = node.instances().filter(({ key, name, port }) => key === `${name}:${port}`);
  const waits = [shards.handOver(), ...own.map((one) => one.drain()), delayMs > 0 ? delay(clock, delayMs) : undefined];
  await Promise.all(waits.map((wait) => wait?.catch(onError)));

  void workers.retire();
  // A framework's close() may end a pool. So the entries between it and `cluster`, and the cluster's work, which may
  // all need that pool, finish before the servers are closed.
  const hasFramework = entries.some(({ kind }) => kind === 'fastify' || kind === 'wrapper');
  const beforeCluster = hasFramework ? entries.splice(entries.findLastIndex(({ isServer }) => isServer) + 1) : [];
  const servers = await closer.drainAll(entries);
  await closer.closeAll(beforeCluster);
  await finishWork();
  await closer.closeAll(servers);
  await node
    .leave(work)
    .then(() => rejectOnLoss && shards.assertNoLoss())
    .catch(onError);
  await closer.closeAll(await closer.drainAll(later));
  if (errors.length > 1) throw new AggregateError(errors, `shutdown: ${errors.map(String).join('; ')}`);
  if (errors.length > 0) throw errors[0];
}

/** Stops the node in any case. A `timeoutMs` of 0 means no limit. */
export async function leave(node: EndingNode, timeoutMs: number, lingerMs: number, given?: ClusterWork): Promise<void> {
  const { clock } = node;
  const work = given ?? new ClusterWork(node, timeoutMs / 2 || Number.POSITIVE_INFINITY);
  try {
    // This comes first, because listeners, jobs and the callbacks of shards may write to maps, and publish.
    await work.end();
    if (node.isStopped()) return;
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
    work.warnOfJobs();
    await node.stop();
    // The stop has delivered the last events.
    await work.finishCalls();
  }
}

async function flush({ pubSub, sendRouter, warn }: EndingNode, timeoutMs: number): Promise<void> {
  const published = pubSub.close(timeoutMs);
  const isSent = await sendRouter.flush(timeoutMs / 2);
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
