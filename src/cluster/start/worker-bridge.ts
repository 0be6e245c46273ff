import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads';
import type { LinkCommand } from '../../core/calls/link-port.ts';
import { HandedLinks } from '../../core/driver/links/handed-links.ts';
import { loadNative } from '../../core/kernels/native.ts';
import { realPathOf, workerFileProblem } from '../../core/pool/worker-file.ts';
import type { GossipEvent, MemberInfo } from '../../core/protocol/base/types.ts';
import { HandedSocket } from '../../core/transport/handed-socket.ts';
import type { Cipher } from '../../core/util/cipher.ts';
import { whenAborted, within } from '../../core/util/deadline.ts';
import { type ErrorCode, HearsayError } from '../../core/util/errors.ts';
import { workerOptions } from '../../core/util/node-options.ts';
import { nodeCipher, systemNonces } from '../../core/wire/crypto.ts';
import { Keyring } from '../../core/wire/keyring.ts';
import type { LinkKeys } from '../../core/wire/link.ts';
import type { MapCommand } from '../../features/layers/maps.ts';
import { stopped } from '../bridge/abort.ts';
import type {
  Bridge,
  FromWorker,
  RuntimeCommandName,
  RuntimeCommands,
  RuntimeHello,
  RuntimeSink,
  ToWorker,
  WireError,
} from '../bridge/bridge.ts';
import type { RuntimeEvent } from '../bridge/change-log.ts';
import { LANE, type Lane, laneOf } from '../bridge/event-rules.ts';
import { packRecord, unpackArrival, withJoinedPieces } from '../bridge/link-records.ts';
import { type MapArrivals, packSends, unpackArrivals } from '../bridge/map-packets.ts';
import { type LaneReceipts, RECEIPTS_BYTES, receiptsByLane } from '../bridge/receipts.ts';
import { SHARED_RUNS_BYTES, SharedRuns } from '../bridge/shared-runs.ts';
import { answerStallWatch, STALL_WATCH_BYTES } from '../bridge/stall-watch.ts';
import { systemClock, wallUs } from '../bridge/system-clock.ts';
import { RowCache } from '../members/row-cache.ts';
import { type SharedArenas, SharedTableReader } from '../members/shared-table.ts';
import type { RuntimeHooks, RuntimeSettings } from '../options.ts';

/**
 * A buffer of at least this many bytes is transferred to the other thread, which at that size is cheaper than a copy.
 */
const MOVED_BYTES_MIN = 16 * 1024;
/** Longest wait for the end of a thread, ms. */
const TERMINATE_MS = 1000;

/** The data for a new worker. */
export interface WorkerInput {
  /** Tells the worker file to run an engine. The pool's threads start from the same file (scripts/build/worker.mjs). */
  readonly hearsay: 'engine';
  /** Carries all our messages. Others post to `parentPort` too: `node --watch`, loaders and layers. */
  readonly port: MessagePort;
  readonly settings: RuntimeSettings;
  readonly requireJoin: boolean;
  /** Shared memory for a StallWatch. */
  readonly stallWatch: SharedArrayBuffer;
  /** Shared memory for Receipts. */
  readonly receipts: SharedArrayBuffer;
  /** Shared memory for SharedRuns. */
  readonly runs: SharedArrayBuffer;
}

/** The bridge to a runtime in a worker thread. */
export class WorkerBridge implements Bridge {
  readonly hello: RuntimeHello;
  arenas: SharedArenas;
  readonly #worker: Worker;
  readonly #port: MessagePort;
  readonly #reader: SharedTableReader;
  readonly #sink: RuntimeSink;
  readonly #links: HandedLinks;
  readonly #pending = new Map<number, { resolve: (value: unknown) => void; reject: (error: Error) => void }>();
  #nextId = 1;
  #closing = false;

  private constructor(
    { worker, port }: { worker: Worker; port: MessagePort },
    hello: RuntimeHello,
    arenas: SharedArenas,
    sink: RuntimeSink,
    rows: RowCache,
    links: HandedLinks,
  ) {
    this.#links = links;
    this.#worker = worker;
    this.#port = port;
    this.hello = hello;
    this.arenas = arenas;
    this.#reader = new SharedTableReader(arenas, rows);
    this.#sink = sink;
  }

  /**
   * Starts the thread. Resolves when its engine is bound and the first join was tried. When `signal` aborts
   * before that, it ends the thread and rejects.
   */
  static start(
    settings: RuntimeSettings,
    { lookUp }: RuntimeHooks,
    requireJoin: boolean,
    sink: RuntimeSink,
    signal: AbortSignal | undefined,
  ): Promise<WorkerBridge> {
    const problem = workerFileProblem(settings.workerFile);
    if (problem) return Promise.reject(new HearsayError('ERR_WORKER_FILE_MISSING', problem));
    const stallWatch = new SharedArrayBuffer(STALL_WATCH_BYTES);
    const receipts = new SharedArrayBuffer(RECEIPTS_BYTES);
    const runs = new SharedArrayBuffer(SHARED_RUNS_BYTES);
    const rows = new RowCache();
    const answers = new Int32Array(stallWatch);
    // The worker needs the loader from NODE_OPTIONS only if a layer is not plain JavaScript, such as one in TypeScript.
    const needsLoader = settings.layers.some(({ module }) => !/\.[cm]?js$/.test(module));
    const { port1: port, port2 } = new MessageChannel();
    const worker = new Worker(realPathOf(settings.workerFile), {
      workerData: {
        hearsay: 'engine',
        port: port2,
        settings,
        requireJoin,
        stallWatch,
        receipts,
        runs,
      } satisfies WorkerInput,
      transferList: [port2],
      name: `hearsay ${settings.name}`.slice(0, 15),
      ...workerOptions(process.env, needsLoader),
    });
    const report = reportsTo(sink, port, receiptsByLane(receipts), new SharedRuns(runs), rows);
    return new Promise((resolve, reject) => {
      let bridge: WorkerBridge | undefined;
      const links = new HandedLinks({
        clock: systemClock(true),
        keys: threadKeys,
        isStalled: (member) => bridge?.member(member)?.stalled === true,
        toEngine: (commands) =>
          port.postMessage(
            (packRecord(commands) ?? { kind: 'peerLinks', commands: withJoinedPieces(commands) }) satisfies ToWorker,
          ),
        toCalls: (events) => sink.peerLinks(events),
      });
      const forget = whenAborted(signal, () => {
        links.stop();
        void terminate(worker).then(() => reject(stopped()));
      });
      const fail = (error: Error): void => {
        forget();
        links.stop();
        if (bridge) bridge.#lost(error);
        else reject(error);
      };
      const receive = (message: FromWorker): void => {
        if (typeof message === 'number' || Array.isArray(message)) report(message);
        else if (!('kind' in message)) sink.peerLinks([unpackArrival(message)]);
        else if (message.kind === 'handover') links.adopt(message.link, new HandedSocket(message.fd));
        else if (message.kind === 'ready') {
          bridge = new WorkerBridge({ worker, port }, message.hello, message.arenas, sink, rows, links);
          if (settings.unref) for (const handle of [worker, port]) handle.unref();
          forget();
          resolve(bridge);
        } else if (message.kind === 'failed') {
          fail(revive(message.error));
          void worker.terminate();
        } else if (message.kind === 'lookUp') {
          const { id, source } = message;
          void lookUp?.(source).then((result) => port.postMessage({ kind: 'found', id, result } satisfies ToWorker));
        } else if (message.kind === 'ask') {
          if (answerStallWatch(answers)) port.postMessage({ kind: 'recovered' } satisfies ToWorker);
        } else if (!bridge || !bridge.#receive(message)) report(message);
      };
      // The end of the thread may be reported before its last messages, which can hold the reason.
      const drain = (): void => {
        for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) receive(next.message);
      };
      port.on('message', receive);
      worker.on('error', (cause) => {
        drain();
        fail(new HearsayError('ERR_WORKER_FAILED', `the engine's thread failed: ${cause.message}`, { cause }));
      });
      worker.on('exit', (code) => {
        drain();
        port.close();
        if (!bridge || !bridge.#closing)
          fail(new HearsayError('ERR_WORKER_FAILED', `the engine's thread ended unexpectedly (exit code ${code})`));
      });
    });
  }

  call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    if (this.#closing) return Promise.reject(stopped());
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      this.#pending.set(id, { resolve: resolve as (value: unknown) => void, reject });
      // The data of a broadcast is already our own copy, so its buffer can be transferred.
      const data = name === 'broadcast' ? (args[0] as Uint8Array<ArrayBuffer>) : undefined;
      const moved = data && data.length >= MOVED_BYTES_MIN ? [data.buffer] : [];
      this.#port.postMessage({ kind: 'call', id, name, args } satisfies ToWorker, moved);
    });
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    if (!this.#closing) this.#links.run(commands);
  }

  driveMaps(commands: readonly MapCommand[]): void {
    if (!this.#closing) this.#port.postMessage((packSends(commands) ?? { kind: 'maps', commands }) satisfies ToWorker);
  }

  exiting(...args: RuntimeCommands['sendLast']['args']): Int32Array | undefined {
    if (this.#closing) return undefined;
    const done = new Int32Array(new SharedArrayBuffer(4));
    this.#port.postMessage({ kind: 'exiting', args, done } satisfies ToWorker);
    return done;
  }

  barrier(run: () => void): void {
    this.call('barrier').then(run, run);
  }

  members(): readonly MemberInfo[] {
    return this.#reader.read();
  }

  member(name: string): MemberInfo | undefined {
    return this.#reader.find(name);
  }

  async close(): Promise<void> {
    this.#closing = true;
    this.#links.stop();
    await terminate(this.#worker);
    this.#rejectAll(new HearsayError('ERR_CLUSTER_STOPPED', 'the cluster was stopped before it answered'));
  }

  /** Handles the worker's answers and new arenas. Returns false for any other report, which is handled elsewhere. */
  #receive(message: Exclude<FromWorker, number | Uint8Array | MapArrivals>): boolean {
    switch (message.kind) {
      case 'answer':
        this.#removeWaiter(message.id)?.resolve(message.value);
        break;
      case 'refused':
        this.#removeWaiter(message.id)?.reject(revive(message.error));
        break;
      case 'arenas':
        this.arenas = message.arenas;
        this.#reader.replace(message.arenas);
        this.#sink.arenas(message.arenas);
        break;
      default:
        return false;
    }
    return true;
  }

  #removeWaiter(id: number): { resolve: (value: unknown) => void; reject: (error: Error) => void } | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    return pending;
  }

  #lost(error: Error): void {
    this.#closing = true;
    this.#rejectAll(error);
    this.#sink.error(error);
  }

  #rejectAll(error: Error): void {
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
  }
}

/**
 * Terminates a thread, but waits at most TERMINATE_MS. A thread cannot end during a DNS lookup, and the lookup cannot
 * be cancelled. If the name server does not answer, that would take many seconds.
 */
async function terminate(worker: Worker): Promise<void> {
  await within(systemClock(false, false), TERMINATE_MS, worker.terminate());
}

/**
 * Returns the handler for the worker's reports. It is not a method of the bridge, because reports such as the events of
 * the first join may arrive before the bridge exists.
 */
function reportsTo(
  sink: RuntimeSink,
  port: MessagePort,
  receipts: LaneReceipts,
  runs: SharedRuns,
  rows: RowCache,
): (message: Exclude<FromWorker, Uint8Array>) => void {
  const takenOf = (lane: Lane) => (): void => {
    if (receipts[lane].give()) port.postMessage({ kind: 'taken' } satisfies ToWorker);
  };
  return (message) => {
    if (typeof message === 'number') {
      const events: GossipEvent[] = [];
      rows.take(runs.read(message), events);
      sink.events(events, takenOf(LANE.state));
    } else if (Array.isArray(message)) sink.events(unpackArrivals(message), takenOf(LANE.control));
    else if (message.kind === 'events') sink.events(expand(message.events, rows), takenOf(laneOf(message.events)));
    else if (message.kind === 'peerLinks') sink.peerLinks(message.events);
    else if (message.kind === 'log') sink.log(message.level, message.fields, message.message, message.code);
  };
}

function expand(received: readonly RuntimeEvent[], rows: RowCache): GossipEvent[] {
  const events: GossipEvent[] = [];
  for (const event of received) {
    if (event.type === 'changes') rows.take(event.words, events);
    else events.push(event);
  }
  return events;
}

function revive(error: WireError): Error {
  return new HearsayError((error.code ?? 'ERR_WORKER_FAILED') as ErrorCode, error.message);
}

function threadKeys(): LinkKeys {
  // Without the addon, fall back to Node's cipher. In a bundled application, this thread may not find the addon even
  // though the worker thread does.
  const AesGcm = loadNative().addon?.['AesGcm'] as (new (key: Uint8Array) => Cipher) | undefined;
  return {
    keyring: new Keyring().useCiphers(AesGcm ? (key) => new AesGcm(key) : nodeCipher),
    verifyIncoming: true,
    verifyOutgoing: true,
    nonces: systemNonces(wallUs),
  };
}
