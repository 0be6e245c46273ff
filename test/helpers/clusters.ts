import { Cluster, type ClusterEventMap, type ClusterEventName, type ClusterOptions, type Member } from 'hearsay';
import { onTestFinished } from 'vitest';

/** Ends a test that waits for something that never happens, and says for what. A busy machine needs long. */
export const TIMEOUT_MS = 50_000;

const open: Cluster[] = [];

async function stopAll(): Promise<void> {
  await Promise.all(open.splice(0).map((cluster) => cluster.stop()));
}

/**
 * Starts a node on a free loopback port, and stops it after the test. `From` is the class from the sources,
 * for tests that use internal parts.
 */
export async function startNode(name: string, options: ClusterOptions = {}, From = Cluster): Promise<Cluster> {
  onTestFinished(stopAll);
  const cluster = await From.start({ name, bind: '127.0.0.1:0', profile: 'local', ...options });
  open.push(cluster);
  return cluster;
}

/** Starts `names.length` nodes that join through the first one, and waits until all see all. */
export async function startNodes<const Names extends readonly string[]>(
  names: Names,
  options: ClusterOptions = {},
): Promise<{ [K in keyof Names]: Cluster }> {
  const [first, ...rest] = names;
  const seed = await startNode(first as string, options);
  const others: Cluster[] = [];
  for (const name of rest) others.push(await startNode(name, { ...options, seeds: [seed.self.address] }));
  const all = [seed, ...others];
  await Promise.all(all.map((cluster) => untilMembers(cluster, (members) => members.length === names.length)));
  return all as { [K in keyof Names]: Cluster };
}

/** Resolves when the members satisfy the condition. Checks again after each membership event. */
export async function untilMembers(
  cluster: Cluster,
  condition: (members: readonly Member[]) => boolean,
  timeoutMs = TIMEOUT_MS,
): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs);
  // Open the iterator before the first check, so that no event gets lost in between.
  const events = cluster.events({ signal });
  if (condition(cluster.members())) {
    await events.return();
    return;
  }
  for await (const _ of events) if (condition(cluster.members())) return;
  throw new Error(
    `${cluster.name} did not get there: ${cluster.members({ all: true }).map((m) => `${m.name} ${m.status}`)}`,
  );
}

/**
 * The next event with this name whose argument satisfies the condition. Call it before you cause the event.
 */
export function nextEvent<K extends ClusterEventName>(
  cluster: Cluster,
  name: K,
  condition: (argument: ClusterEventMap[K][0]) => boolean = () => true,
  timeoutMs = TIMEOUT_MS,
): Promise<ClusterEventMap[K][0]> {
  return new Promise((resolve, reject) => {
    // Keep the listener until the end, because several events may be delivered in one turn.
    const listener = (argument: ClusterEventMap[K][0]): void => {
      if (condition(argument)) finish(() => resolve(argument));
    };
    const timer = setTimeout(
      () => finish(() => reject(new Error(`${cluster.name}: no such '${name}' event came`))),
      timeoutMs,
    );
    const finish = (settle: () => void): void => {
      clearTimeout(timer);
      cluster.off(name, listener as never);
      settle();
    };
    cluster.on(name, listener as never);
  });
}
