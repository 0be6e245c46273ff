import { workerData } from 'node:worker_threads';
import { HearsayError } from '../../core/util/errors.ts';
import type { FromWorker, ToWorker, WireError } from '../bridge/bridge.ts';
import { laneOf } from '../bridge/event-rules.ts';
import { packRecord, unpackWrite } from '../bridge/link-records.ts';
import { packArrivals, unpackSends } from '../bridge/map-packets.ts';
import { receiptsByLane } from '../bridge/receipts.ts';
import { SharedRuns } from '../bridge/shared-runs.ts';
import type { StallWatch } from '../bridge/stall-watch.ts';
import type { SeedLookup, SourceResult } from '../seeds/lookup.ts';
import type { WorkerInput } from '../start/worker-bridge.ts';
import { Poster } from './poster.ts';
import { NodeRuntime } from './runtime.ts';

/**
 * The entry point of the engine's worker thread. It runs a NodeRuntime, which exchanges commands and reports with the
 * application's thread as messages.
 */
export function runEngineThread(): void {
  const { port, settings, requireJoin, stallWatch, receipts: taken, runs } = workerData as WorkerInput;
  const poster = new Poster((message, moved) => port.postMessage(message, moved), setImmediate);
  const post = (message: FromWorker): void => poster.post(message);

  let watch: StallWatch | undefined;
  const receipts = receiptsByLane(taken);
  const shared = new SharedRuns(runs);

  const lookups = new Map<number, (result: SourceResult) => void>();
  let lookupCount = 0;
  const lookUp: SeedLookup = (source) =>
    new Promise((resolve) => {
      lookups.set(++lookupCount, resolve);
      post({ kind: 'lookUp', id: lookupCount, source });
    });

  const runtime = new NodeRuntime(settings, { lookUp }, true, {
    events: (events, done) => {
      const only = events.length === 1 ? events[0] : undefined;
      const at = only?.type === 'changes' ? shared.write(only.words) : undefined;
      post(at ?? packArrivals(events) ?? { kind: 'events', events });
      receipts[laneOf(events)].expect(events, done);
    },
    peerLinks: (events) => post(packRecord(events) ?? { kind: 'peerLinks', events }),
    handOver: (link, fd) => post({ kind: 'handover', link, fd }),
    log: (level, fields, message, code) => post({ kind: 'log', level, fields, message, code }),
    error: (error) => post({ kind: 'failed', error: flatten(error) }),
    arenas: (arenas) => post({ kind: 'arenas', arenas }),
  });

  port.on('message', (message: ToWorker) => {
    for (const lane of receipts) lane.collect();
    if (Array.isArray(message)) {
      runtime.driveMaps(unpackSends(message));
      return;
    }
    if (!('kind' in message)) {
      runtime.drivePeerLinks([unpackWrite(message)]);
      return;
    }
    if (message.kind === 'taken') return;
    if (message.kind === 'peerLinks') {
      runtime.drivePeerLinks(message.commands);
      return;
    }
    if (message.kind === 'maps') {
      runtime.driveMaps(message.commands);
      return;
    }
    if (message.kind === 'found') {
      lookups.get(message.id)?.(message.result);
      lookups.delete(message.id);
      return;
    }
    if (message.kind === 'exiting') {
      const release = (): void => {
        Atomics.store(message.done, 0, 1);
        Atomics.notify(message.done, 0);
      };
      runtime.call('sendLast', ...message.args).then(release, release);
      return;
    }
    if (message.kind === 'recovered') {
      watch?.recovered();
      return;
    }
    const answer = runtime.call(message.name, ...(message.args as never));
    answer.then(
      (value) => post({ kind: 'answer', id: message.id, value }),
      (error: unknown) => post({ kind: 'refused', id: message.id, error: flatten(error) }),
    );
  });

  runtime.start(requireJoin).then(
    (hello) => {
      watch = runtime.watchApplication(stallWatch, () => post({ kind: 'ask' }));
      post({ kind: 'ready', hello, arenas: runtime.arenas() });
    },
    (error: unknown) => post({ kind: 'failed', error: flatten(error) }),
  );
}

function flatten(error: unknown): WireError {
  if (error instanceof HearsayError) return { code: error.code, message: error.message };
  return { code: undefined, message: error instanceof Error ? (error.stack ?? error.message) : String(error) };
}
