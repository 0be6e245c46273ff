// Delta push-pulls with as many rows as a table may hold; compressed ones with many times more; and one that
// asks for five million.
import { chooseBackend } from '../../../src/core/kernels/backend.ts';
import { lan } from '../../../src/core/protocol/base/config.ts';
import { GossipEngine } from '../../../src/core/protocol/engine.ts';
import { atOnce } from '../../../src/core/util/sliced-task.ts';
import { pack } from '../../../src/core/wire/stream-job.ts';
import { decodeSync, encodeSyncInTurns, SYNC_PART, SYNC_VERSION } from '../../../src/core/wire/sync-message.ts';
import { pushPull } from '../wire.mjs';

const MEMBERS = 100_000;
const FROM = { ip: Uint8Array.of(127, 0, 0, 1), port: 9 };
const NO_BYTES = new Uint8Array(0);
const EMPTY_PARTS = { cells: 0, sketch: NO_BYTES, rangeBits: 0, ranges: NO_BYTES, blocks: [], wants: new Uint32Array(0), userState: NO_BYTES };
const OPENING = { ...EMPTY_PARTS, version: SYNC_VERSION.plain, step: 1, parts: 0, key: new Uint32Array(4), salt: 1, items: 0, sumLow: 0, sumHigh: 0 };
const encodeSync = (message) => atOnce(encodeSyncInTurns(message));

export const attackers = ['anybody', 'member'];
export const fillsTable = true;

/** The message of a node with this many members to one that knows nobody. */
function allRows() {
  const config = lan({ name: 'attacker', address: FROM, probeIntervalMs: 0, gossipIntervalMs: 0, pushPullIntervalMs: 0 });
  const engine = new GossipEngine(config, chooseBackend('auto').createEngineKernels({ rngSeed: 1 }));
  engine.start(0);
  engine.handleStream(0, FROM, pushPull(MEMBERS));
  for (let now = 1; engine.memberCount < MEMBERS; now++) {
    engine.handleTimeout(now);
    while (engine.pollEvent()) {}
  }
  return decodeSync(engine.handleStream(1e9, FROM, encodeSync(OPENING)).bytes, 2 ** 20, 8192);
}

export async function prepare(attacker) {
  const { blocks, ...rest } = allRows();
  const rows = encodeSync({ ...rest, step: 3, parts: SYNC_PART.rows, blocks });
  const repeated = Array.from({ length: Math.floor((19 * 2 ** 20) / rows.length) }, () => blocks).flat();
  const bomb = pack({ kind: 'pack', message: encodeSync({ ...rest, step: 3, parts: SYNC_PART.rows, blocks: repeated }) }, {});
  const wants = encodeSync({ ...OPENING, step: 3, parts: SYNC_PART.wants, wants: new Uint32Array(5_000_000) });
  return () => Promise.all([bomb, wants, rows, rows, rows].map((message) => attacker.exchange(message)));
}
