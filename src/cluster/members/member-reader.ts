import { invalidArgument } from '../../core/util/error-helpers.ts';
import { type Member, MemberSnapshot } from './member.ts';
import { type SharedArenas, SharedTableReader } from './shared-table.ts';

/**
 * What another thread needs to read the members: shared memory and a name. Pass it as `workerData` or with
 * `postMessage`.
 */
export interface MemberHandle {
  /** Name of the node whose member table this is. */
  readonly name: string;
  /** @internal The shared memory of the member table. */
  readonly arenas: SharedArenas;
}

/**
 * Reads a cluster's members from any thread, without messages:
 *
 * ```js
 * import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
 * import { Cluster, MemberReader } from 'hearsay';
 *
 * if (isMainThread) {
 *   const cluster = await Cluster.start();
 *   const worker = new Worker(new URL(import.meta.url), { workerData: cluster.memberHandle });
 *   cluster.on('handle', (handle) => worker.postMessage(handle)); // when the table had to grow
 * } else {
 *   const reader = new MemberReader(workerData);
 *   parentPort?.on('message', (handle) => reader.replace(handle));
 *   console.log(reader.members());
 * }
 * ```
 */
export class MemberReader {
  readonly #reader: SharedTableReader;
  readonly #snapshot: MemberSnapshot;

  /** Takes the handle that the cluster's thread has sent. */
  constructor(handle: MemberHandle) {
    this.#reader = new SharedTableReader(handle.arenas);
    this.#snapshot = new MemberSnapshot(handle.name);
  }

  /**
   * True when the member table has grown and moved to new shared memory. members() then returns old data until
   * replace() is called with the new handle.
   */
  get isStale(): boolean {
    return this.#reader.isStale;
  }

  /** Continues with a newer handle of the same cluster. */
  replace(handle: MemberHandle): void {
    this.#reader.replace(handle.arenas);
  }

  /**
   * Like Cluster.members(): alive and suspected members, or all with `{ all: true }`. Copies nothing until
   * something changes.
   */
  members(options: { readonly all?: boolean | undefined } = {}): readonly Member[] {
    return this.#snapshot.of(this.#reader.read(), options);
  }
}

/** The handle of a cluster. Throws ERR_ARGUMENT_INVALID when its members are not in shared memory. */
export function handleOf(name: string, arenas: SharedArenas | undefined): MemberHandle {
  if (arenas) return { name, arenas };
  throw invalidArgument("memberHandle: expected a cluster on thread 'worker', this one runs inline");
}
