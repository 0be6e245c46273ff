// `make rig NAME=sim-bugs`: puts bugs into the engine, one at a time, and reports which seed of the simulation finds
// each.
//
//   scripts/run scripts/sim/plant-bugs.mjs [--seeds 200] [--only name,name] [--write] [--json FILE]
//
// A bug consists of a piece of source text and its replacement. It is an error when this text does not occur
// exactly once, so that the list stays correct. The changed sources are bundled outside of the repository and
// run with the TypeScript kernels. The exit code is 1 when a bug is not found, or when the unchanged sources
// fail. --write puts the table into test/lab/sim/planted-bugs.md.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'esbuild';
import { commit, writeBetween } from '../docs/markers.mjs';

const root = fileURLToPath(new URL('../..', import.meta.url));

/**
 * Each bug has a name, a description and the change. `trial` is the kind of trial that it needs, if that is not the
 * one of membership.
 */
export const BUGS = [
  {
    name: 'old-news',
    what: 'an alive message is believed whatever its incarnation',
    file: 'src/core/kernels/js/precedence.ts',
    from: 'return newIncarnation <= knownIncarnation;',
    to: 'return newIncarnation === knownIncarnation;',
  },
  {
    name: 'late-timer',
    what: 'the timer of a suspicion is not cancelled when the member refutes it',
    file: 'src/core/protocol/detector/suspicions.ts',
    from: "    this.#context.timers.cancel(running.suspicion.token);\n    this.#context.timers.cancel(running.suspicion.remindToken);\n    this.#investigations.remove('suspicion', running);",
    to: '',
  },
  {
    name: 'one-lane',
    what: 'the event of a death waits behind messages',
    trial: 'messages',
    file: 'src/cluster/bridge/event-rules.ts',
    from: '  dead: STATE,',
    to: "  dead: { lane: LANE.program, overflow: 'keep' },",
  },
  {
    name: 'dropped-zone',
    what: 'a full queue drops the loss of a zone',
    trial: 'messages',
    file: 'src/cluster/bridge/event-rules.ts',
    from: '  zone: STATE,',
    to: '  zone: MESSAGE,',
  },
  {
    name: 'unrefused-message',
    what: 'a reliable message is accepted although the queue is full',
    trial: 'messages',
    file: 'src/cluster/runtime/event-outbox.ts',
    from: '    return hasRoom;',
    to: '    return true;',
  },
  {
    name: 'silent-overflow',
    what: 'a publisher drops the queue of a subscriber without a gap',
    trial: 'messages',
    file: 'src/features/topics/outlet.ts',
    from: 'this.onOverflow(this.drop());',
    to: 'this.drop();',
  },
  {
    name: 'needless-gap',
    what: 'each return of a member causes a gap',
    trial: 'messages',
    file: 'src/cluster/runtime/absences.ts',
    from: 'if (!isRuledOut) ',
    to: '',
  },
  {
    name: 'unheard-subscriber',
    what: 'a publisher ignores the first subscription of a member',
    trial: 'messages',
    file: 'src/features/topics/remote-outlet.ts',
    from: "    if (this.mode !== 'none') return;\n",
    to: '    return;\n',
  },
  {
    name: 'doubled-match',
    what: 'a message is sent once for each subscription that matches',
    trial: 'messages',
    file: 'src/features/topics/publisher.ts',
    from: 'as number) >= start)',
    to: 'as number) === start)',
  },
  {
    name: 'believed-accusations',
    what: 'a dead declaration is believed without a check, whoever makes it',
    file: 'src/core/protocol/detector/accusations.ts',
    from: '    record.refuse();\n',
    to: '',
    trial: 'cuts',
  },
  {
    name: 'queue-bound',
    what: 'the queue takes one entry more than it has room for',
    file: 'src/core/kernels/js/broadcast-queue.ts',
    from: '      (u32[LIVE] as number) >= this.capacity ||',
    to: '      (u32[LIVE] as number) > this.capacity ||',
  },
  {
    name: 'restarted-owner-ttl',
    what: 'a newcomer counts the TTL of an ended owner from its own start',
    file: 'src/features/maps/replication/owner-expiry.ts',
    from: '      absence.sinceMs = Math.min(absence.sinceMs, nowMs - ageMs);\n',
    to: '',
    trial: 'soak',
  },
  {
    name: 'tombstones-take-room',
    what: 'tombstones count against the limit of values',
    file: 'src/features/maps/store/capacity.ts',
    from: 'records: this.values + 1,',
    to: 'records: this.values + this.#tombstones + 1,',
    trial: 'soak',
  },
  {
    name: 'no-handover',
    what: 'a member leaves without handing its maps over',
    file: 'src/features/maps/replication/replica.ts',
    from: 'if (lasting === 0)',
    to: 'if (lasting >= 0)',
    trial: 'soak',
  },
  {
    name: 'deleted-tag',
    what: 'the end of one tag of an element is reported as its removal',
    file: 'src/features/maps/changes.ts',
    from: 'this.#store.versions(KEY_SPACE.set, name, element).size === 0;',
    to: 'true;',
    trial: 'soak',
  },
  {
    name: 'listed-after-leave',
    what: 'the registry keeps the instances of a member that has left',
    file: 'src/features/registry/registry.ts',
    from: '      this.#directory.removeMember(name);\n',
    to: '',
    trial: 'soak',
  },
  {
    name: 'weak-refutation',
    what: 'a refutation repeats the incarnation of the accusation instead of exceeding it',
    file: 'src/core/kernels/js/precedence.ts',
    from: 'Math.max(accusedIncarnation, ownIncarnation) + 1',
    to: 'Math.max(accusedIncarnation, ownIncarnation)',
  },
  {
    name: 'any-incarnation',
    what: 'an update counts however far above the known incarnation it is',
    file: 'src/core/kernels/js/precedence.ts',
    from: 'return newIncarnation - knownIncarnation > LEAP_MAX ? knownIncarnation + LEAP_MAX : newIncarnation;',
    to: 'return newIncarnation;',
  },
  {
    name: 'transmit-limit',
    what: 'an update is sent once more often than its limit',
    file: 'src/core/kernels/js/broadcast-lane.ts',
    from: 'if (transmits >= transmitLimit) continue;',
    to: 'if (transmits > transmitLimit) continue;',
  },
  {
    name: 'short-memory',
    what: 'a dead member is forgotten at the next shuffle, however long it has been dead',
    file: 'src/core/kernels/js/member-order.ts',
    from: '!isOlder(rows.f64[(row + ROW.statusSinceMs) >>> 3] as number, nowMs, reapAfterMs)',
    to: 'false',
  },
  {
    name: 'stale-suspicion',
    what: 'a suspicion of an earlier incarnation is believed',
    file: 'src/core/kernels/js/precedence.ts',
    from: 'case STATUS.suspect:\n      if (newIncarnation < knownIncarnation) return PRECEDENCE.ignore;',
    to: 'case STATUS.suspect:',
  },
  {
    name: 'double-news',
    what: 'an update about a member does not replace what is queued about it',
    file: 'src/core/kernels/js/broadcast-queue.ts',
    from: 'if (key !== 0) this.#index.put(key, entry);',
    to: '',
  },
  {
    name: 'silent-death',
    what: 'whoever finds a member dead does not tell, and the suspicion that others hold never runs out',
    file: 'src/core/protocol/detector/suspicions.ts',
    from: '    this.#membership.accuse(nowMs, slot, MESSAGE.dead, members.incarnation(slot), causeOf({ evidence }));',
    to: '',
  },
  {
    name: 'forgotten-ack',
    what: 'an ack that comes after others were asked does not end the probe',
    file: 'src/core/protocol/detector/round-robin-probe.ts',
    from: 'stats.probesAckedIndirectly++;',
    to: 'return;',
  },
  {
    name: 'reused-slot',
    what: 'a member is recognised by its slot and the interned id of its name, although both are reused',
    file: 'src/core/protocol/table/table-view.ts',
    from: '(this.#row(slot, ROW.status) >>> (8 * (ROW.generation - ROW.status))) + 1',
    to: 'this.nameId(slot)',
    trial: 'chaos',
  },
  {
    name: 'forgotten-seeds',
    what: 'seeds are asked again only by a member that is alone',
    file: 'src/core/driver/seed-watch.ts',
    from: '    if (this.#hasLoss) {',
    to: '    if (this.#port.engine.aliveCount > 1) return;\n    if (this.#hasLoss) {',
    trial: 'chaos',
  },
  {
    name: 'narrow-digest',
    what: 'the digest ignores incarnations',
    file: 'src/core/kernels/arenas/state-hash.ts',
    from: 'mixBits(incarnation ^ ',
    to: 'mixBits(0 * incarnation ^ ',
    trial: 'changes',
  },
  {
    name: 'repeated-changes',
    what: 'every member gossips every change',
    file: 'src/core/protocol/fast/fast-path.ts',
    from: 'const needsGossip = !this.isRepaired ||',
    to: 'const needsGossip = true ||',
    trial: 'changes',
  },
  {
    name: 'ignored-veto',
    what: 'an ack that a prober forwards does not count',
    file: 'src/core/protocol/detector/majority-poll.ts',
    from: 'if (isAck && !this.#plan.hasCrashed) this.ackedBy = prober;',
    to: 'if (isAck && !this.#plan.hasCrashed) return;',
    trial: 'detector',
  },
  {
    name: 'crash-of-proxy',
    what: 'a watch connection counts although it ends at a proxy',
    file: 'src/core/driver/crash-watch.ts',
    from: 'isHeld ? isEndToEnd && error === undefined :',
    to: 'isHeld ? error === undefined :',
    trial: 'detector',
  },
  {
    name: 'inherited-accusation',
    what: 'a process at a new address is accepted at the incarnation of its predecessor',
    file: 'src/core/kernels/js/member-table.ts',
    from: 'if (ext === 0) updateFlags |=',
    to: 'updateFlags |=',
    trial: 'detector',
  },
  {
    name: 'reversed-batch',
    what: 'the messages of a batch are passed on in reverse',
    file: 'src/core/wire/batch.ts',
    from: 'entries.push(',
    to: 'entries.unshift(',
    trial: 'chaos',
  },
  {
    name: 'repeated-records',
    what: 'a link that is handed over passes its last record on again with the next one',
    file: 'src/core/driver/links/handed-links.ts',
    from: '    this.#events = [];\n',
    to: '    this.#events = [];\n    events.unshift(...(this.last ?? []));\n    this.last = events.slice(-1).filter(({ kind }) => kind === "data");\n',
    trial: 'shards',
  },
  {
    name: 'unread-confirmations',
    what: 'after a change of the hosts, the engine renews leases in memory that the program does not read',
    file: 'src/core/driver/links/lease-probes.ts',
    from: 'contacts.set(member, this.#contacts.get(member) as Contact);',
    to: 'contacts.set(member, { ...this.#contacts.get(member), published: new Confirmation() });',
    trial: 'shards',
  },
  {
    name: 'expired-probe',
    what: 'a host answers a ping without waiting for the probe of its store, which expires before the next ping',
    file: 'src/extensions/actors/store-client.ts',
    from: '< VERIFIED_MS || this.probe()',
    to: '< VERIFIED_MS / 2 || (this.probe(), false)',
    trial: 'actors',
  },
  {
    name: 'uncleared-alarm',
    what: "the commit of an alarm's handler does not clear the alarm",
    file: 'src/extensions/actors/alarms/attempt.ts',
    from: '  const { at, failures } = stored.alarm;\n',
    to: '  const { at, failures } = stored.alarm;\n  this.#invocation.run.alarm = stored.alarm;\n',
    trial: 'actors',
  },
  {
    name: 'trusted-timer',
    what: 'a timer runs the handler without checking that the stored alarm is due',
    file: 'src/extensions/actors/alarms/attempt.ts',
    from: ' || stored.alarm.dueAt > host.wallMs()',
    to: '',
    trial: 'actors',
  },
  {
    name: 'single-poll',
    what: 'a shard is polled for alarms only when it opens',
    file: 'src/extensions/actors/alarms/scheduler.ts',
    from: '    for (const id of this.#shards.keys()) this.#refill(id);\n',
    to: '',
    trial: 'actors',
  },
  {
    name: 'kept-state',
    what: 'a handoff leaves the state of a shard behind',
    file: 'src/features/shards/offers.ts',
    from: 'new Copy(id, epoch, lineage, state)',
    to: 'new Copy(id, epoch, lineage, undefined)',
    trial: 'shards',
  },
  {
    name: 'replies-in-order',
    what: 'a reply is matched with the oldest open request, whatever its id',
    file: 'src/core/calls/outbound.ts',
    from: 'this.#take(id)?.finish(body)',
    to: 'this.#take(this.#open.keys().next().value)?.finish(body)',
    trial: 'shards',
  },
];

if (process.argv[1] === fileURLToPath(import.meta.url)) await main();

async function main() {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '200' },
      only: { type: 'string' },
      write: { type: 'boolean', default: false },
      json: { type: 'string' },
    },
  });
  const seeds = Number(values.seeds);
  if (!Number.isInteger(seeds) || seeds < 1) stop(`--seeds: expected a whole number from 1, got ${values.seeds}`);
  const only = values.only?.split(',');
  const unknown = only?.find((name) => !BUGS.some((bug) => bug.name === name));
  if (unknown) stop(`--only: expected some of ${BUGS.map(({ name }) => name).join(', ')}, got ${unknown}`);
  const found = [];
  const healthy = await firstSeed(undefined, seeds);
  if (healthy) stop(`the unchanged sources fail with seed ${healthy.seed}: ${healthy.problem}`, 1);
  console.log(`unchanged: ${seeds} seeds without a complaint`);
  for (const bug of BUGS.filter(({ name }) => only?.includes(name) ?? true)) {
    const hit = await firstSeed(bug, seeds);
    console.log(hit ? `${bug.name}: seed ${hit.seed}: ${hit.problem}` : `${bug.name}: NOT FOUND in ${seeds} seeds`);
    found.push({ ...bug, ...hit });
  }
  if (values.json) writeFileSync(values.json, `${JSON.stringify(found, null, 2)}\n`);
  if (values.write) write(found, seeds);
  if (found.some(({ seed }) => seed === undefined)) process.exit(1);
}

/**
 * The first seed from 1 on that finds the bug, and the problem that it reports; undefined when no seed does.
 * `likely` is tried before all others.
 */
export async function firstSeed(bug, seeds, likely = 1) {
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-bug-'));
  try {
    const outfile = join(folder, 'trial.mjs');
    await build({
      entryPoints: [join(root, 'test/trials/index.ts')],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'esm',
      logLevel: 'error',
      plugins: bug ? [planted(bug)] : [],
    });
    const { TRIALS } = await import(pathToFileURL(outfile).href);
    const run = TRIALS[bug?.trial ?? 'membership'];
    for (const seed of new Set([likely, ...Array.from({ length: seeds }, (_, i) => i + 1)])) {
      const { problem } = await run(seed, { backend: 'js' });
      if (problem !== undefined) return { seed, problem };
    }
    return undefined;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** The text of the bug's file with the bug in it. */
export function withBug(text, { name, file, from, to }) {
  const parts = text.split(from);
  if (parts.length !== 2)
    throw new Error(`${name}: expected its text once in ${file}, found it ${parts.length - 1} times`);
  return parts.join(to);
}

function planted(bug) {
  return {
    name: 'planted-bug',
    setup(plugin) {
      plugin.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (relative(root, path).split('\\').join('/') !== bug.file) return undefined;
        return { contents: withBug(readFileSync(path, 'utf8'), bug), loader: 'ts' };
      });
    },
  };
}

function write(found, seeds) {
  const rows = found.map(
    ({ what, file, seed, problem }) =>
      `| ${what} | \`${file}\` | ${seed ?? 'not found'} | ${problem?.split(':')[0] ?? ''} |`,
  );
  writeBetween('test/lab/sim/planted-bugs.md', 'planted-bugs', [
    '| bug | planted in | first seed that finds it | by the checker |',
    '|---|---|---:|---|',
    ...rows,
    '',
    `Seeds from 1 to at most ${seeds}, JS fallback, commit ${commit()}, Node ${process.version}. Command: \`make rig NAME=sim-bugs ARGS=--write\`. Without a bug none of the ${seeds} seeds fails.`,
  ]);
}

function stop(message, code = 2) {
  console.error(`plant-bugs: ${message}`);
  process.exit(code);
}
