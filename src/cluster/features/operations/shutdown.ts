// The end of a process, in order (docs/shutdown.md):
//
//   shutDown()   1. announce   2. stop taking work   3. finish what runs
//   leave()      4. hand over  5. flush              6. leave
//   exit()       7. exit
//
// Each step has its own deadline, and warns of what it cuts off. Nothing is closed before the work that may need it.
import { inspect } from 'node:util';
import { callLayer, type LayerCaller } from '../../../layers/call.ts';
import type { Registration } from '../../../registry/registration.ts';
import { listNames } from '../../../topics/flushes.ts';
import { type Clock, TIMER_MS_MAX } from '../../../util/clock.ts';
import { delay, within } from '../../../util/deadline.ts';
import { HearsayError, type WarningCode } from '../../../util/errors.ts';
import { systemClock } from '../../bridge/system-clock.ts';
import { encodeFarewell } from '../../leaf/request.ts';
import type { ClusterShards } from '../calls/cluster-shards.ts';
import type { MemberCalls } from '../calls/member-calls.ts';
import type { ClusterMaps } from '../maps/maps.ts';
import type { PubSub } from '../topics/pubsub.ts';
import type { SendQueue } from '../topics/send-queue.ts';
import { closeEntry, connectionsOf } from './closables.ts';
import type { Closable, ShutdownPlan } from './shutdown-options.ts';

/** The time for each entry of `close`, unless `timeoutMs` limits them together, ms. */
const ENTRY_MS = 10_000;
/** The time for a server to close after its connections were cut, and for leaves to confirm their last answers, ms. */
const PARTING_MS = 500;
/** The time for the readers of stdout and stderr, ms. */
const OUTPUT_MS = 5000;

/** The parts of a node that take part in its end. */
export interface EndingNode extends LayerCaller {
  readonly clock: Clock;
  readonly shards: ClusterShards;
  readonly pubSub: PubSub;
  readonly calls: MemberCalls;
  readonly sendQueue: SendQueue;
  instances(): readonly Registration[];
  maps(): ClusterMaps | undefined;
  isStopped(): boolean;
  announceLeave(timeoutMs: number): Promise<unknown>;
  /** Runs leave() below, unless it runs already. */
  leave(options: { readonly rejectOnLoss: boolean }): Promise<void>;
  stop(): Promise<void>;
  warn(code: WarningCode, fields: object, message: string): void;
}

/** A step that fails does not stop the later ones; its error is thrown last. */
export async function shutDown(node: EndingNode, plan: ShutdownPlan): Promise<void> {
  const { closables, delayMs, timeoutMs, rejectOnLoss } = plan;
  const errors: unknown[] = [];
  const note = (error: unknown): void => void errors.push(error);
  const lastServer = closables.map(connectionsOf).findLastIndex(Boolean);

  // 1. Announce, and keep serving until the callers know. Instances with another key belong to attached leaves, whose
  // processes keep running. Shards move meanwhile, since running requests reach them on any host.
  const own = node.instances().filter(({ key, name, port }) => key === `${name}:${port}`);
  const moved = lastServer < 0 ? node.shards.drain() : node.shards.handOver();
  const waits = [
    moved,
    ...own.map((instance) => instance.drain()),
    delayMs > 0 ? delay(node.clock, delayMs) : undefined,
  ];
  await Promise.all(waits.map((wait) => wait?.catch(note)));

  // 2. and 3. Each server stops listening, and finishes its requests.
  const close = closer(node, timeoutMs, note);
  for (const [i, closable] of closables.entries()) {
    await close(closable, `close[${i}]`);
    // Shards that nobody has taken end after the requests that call them, and before the pool of their store.
    if (i === lastServer) await node.shards.drain()?.catch(note);
  }

  await node.leave({ rejectOnLoss }).catch(note);
  if (errors.length > 1) throw new AggregateError(errors, `shutdown: ${errors.map(String).join('; ')}`);
  if (errors.length > 0) throw errors[0];
}

/** Stops the node in any case. A `timeoutMs` of 0 means no limit. */
export async function leave(node: EndingNode, timeoutMs: number, lingerMs: number): Promise<void> {
  const { clock, pubSub } = node;
  try {
    // 2. and 3. for subscriptions, which running requests may have needed until now.
    if (pubSub.subscriptions.isUsed && !(await within(clock, timeoutMs / 2, pubSub.unsubscribe())))
      node.warn('HEARSAY_SHUTDOWN', { timeoutMs }, 'this node leaves before the listeners of its topics have finished');

    // 4. Hand over the shards, whose callbacks may write to maps, and then the maps.
    const drained = node.shards.drain();
    if (drained) await drained;
    if (node.isStopped()) return;
    const flushAndLeave = async (leftMs: number): Promise<void> => {
      const beganMs = clock.now();
      // 5. Flush.
      await flush(node, timeoutMs || TIMER_MS_MAX);
      // 6. Leave.
      if (!node.isStopped())
        await node.announceLeave(Math.ceil(Math.max(leftMs / 2, leftMs - (clock.now() - beganMs))));
    };
    await (node.maps()?.beforeLeaving(timeoutMs, flushAndLeave) ?? flushAndLeave(timeoutMs));
    if (lingerMs > 0 && !node.isStopped()) await delay(clock, lingerMs);
    await node.calls.goodbye(timeoutMs);
    await dismissLeaves(node);
  } finally {
    await node.stop();
  }
}

/** 7. Calls `end`, which ends the process, when the output has been written. */
export async function exit(end: () => void): Promise<void> {
  // Node prints a warning, such as that of lost state, only in the next tick.
  await new Promise(setImmediate);
  const written = [process.stdout, process.stderr]
    .filter((stream) => stream.writable && stream.writableLength > 0)
    .map((stream) => new Promise((resolve) => stream.on('error', resolve).write('', resolve)));
  if (!(await within(systemClock(false), OUTPUT_MS, Promise.all(written))))
    process.stderr.write('hearsay: the process exits before all its output has been read\n');
  end();
}

/** Returns a function that closes one entry. Its calls share `timeoutMs`, and the time between them does not count. */
function closer(node: EndingNode, timeoutMs: number | undefined, note: (error: unknown) => void) {
  const { clock } = node;
  const limitMs = timeoutMs ?? ENTRY_MS;
  let leftMs = limitMs || TIMER_MS_MAX;
  let isLate = false;
  return async (closable: Closable, entry: string): Promise<void> => {
    const warn = (what: string): void => node.warn('HEARSAY_SHUTDOWN', { entry }, `${entry} ${what}`);
    const beganMs = clock.now();
    const closed = closeEntry(closable, leftMs).catch((error: unknown) => {
      warn(`has failed: ${inspect(error)}`);
      note(error);
    });
    if (leftMs === 0) return warn('is started but not awaited, because `timeoutMs` has passed');
    const restMs = (): number => Math.max(1, leftMs - (clock.now() - beganMs));
    if (await within(clock, limitMs && restMs(), closed)) {
      if (timeoutMs) leftMs = restMs();
      return;
    }
    const cut = connectionsOf(closable)?.cut();
    warn(`is given up after ${limitMs} ms${cut ? `, with ${cut}` : ''}`);
    if (timeoutMs) leftMs = 0;
    else if (cut !== undefined) await within(clock, PARTING_MS, closed);
    if (!isLate) note(new HearsayError('ERR_TIMEOUT', `shutdown: ${entry} has not finished within ${limitMs} ms`));
    isLate = true;
  };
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
