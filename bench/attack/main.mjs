// Attacks a cluster of real processes on this machine while it works. Shows the attacker's cost and the
// cluster's cost for each attack, with missed targets in bold. Memory includes what the allocator keeps free, and a
// pause is the engine's CPU time between two timers of 1 ms. Attacks that fill the member table can make a slow
// machine miss its targets.
import { setPriority } from 'node:os';
import { parseArgs } from 'node:util';
import { methodLine } from '../../scripts/docs/markers.mjs';
import { missed, table } from './judge.mjs';
import { endAll, startProcess } from '../../scripts/helpers/process.mjs';
import { WorkingCluster } from './work.mjs';

/**
 * Attacks that fill the member table come last, because the short form runs all attacks against the same
 * cluster.
 */
const ATTACKS = ['calm', 'dead', 'reflect', 'replay', 'silent', 'junk', 'nils', 'volley', 'giants', 'flood', 'ghosts', 'rows', 'answers', 'noise', 'swell'];
/** Attacks of the short form: they need little processor time on both sides. */
const CHEAP = ['dead', 'reflect', 'replay', 'silent', 'flood'];
const BACKENDS = ['native', 'js'];
const HELP = `Attacks a cluster of real processes on this machine while members join and crash and write into a replicated map.
Shows what each attacker spent and what the cluster paid. The exit code is 1 when something costs more than it may. Loopback only.

  make rig NAME=attack ARGS="[ATTACK...] [--backend native|js] [--short]"

  ATTACK      ${ATTACKS.join(', ')}; default all
  --backend   kernels of the cluster; default first native, then js
  --short     for CI, a minute instead of twenty: some attacks, one after the other against one cluster, first without keys,
              then encrypted. Everything may take five times as long, because such machines are busy,
              and longer when the cluster gets little processor time

Who attacks: "anybody" a cluster without keys; "stranger" an encrypted one, without its key; "member" an encrypted one, with its key.`;
/** Profile of the cluster, seconds per attack, how long guests try to join, and time limits (judge.mjs). */
const FORMS = {
  full: { profile: 'fast', seconds: 5, patienceMs: 0, limits: { slack: 1, detectionMs: 2000 } },
  short: { profile: 'lan', seconds: 2, patienceMs: 60_000, limits: { slack: 5, detectionMs: 30_000, isPatient: true } },
};
const KEY = Buffer.alloc(32, 7).toString('base64');
/**
 * The attacker shares the processors with its victims. A real one would have its own, so it gets a low
 * priority.
 */
const ATTACKER_NICE = 10;

function readArguments() {
  try {
    const options = { backend: { type: 'string' }, short: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } };
    const { values, positionals } = parseArgs({ allowPositionals: true, options });
    const unknown = positionals.find((name) => !ATTACKS.includes(name));
    if (unknown) throw new Error(`There is no attack "${unknown}"; there are ${ATTACKS.join(', ')}.`);
    if (values.backend && !BACKENDS.includes(values.backend)) throw new Error(`--backend is native or js, not "${values.backend}".`);
    return { ...values, attacks: positionals.length > 0 ? positionals : values.short ? CHEAP : ATTACKS };
  } catch (error) {
    console.error(`${error.message}\n\n${HELP}`);
    process.exit(2);
  }
}

/** The runs: clusters, and the attacks on each. */
async function plan({ attacks, backend, short }) {
  const all = [];
  for (const name of attacks) {
    const { attackers, isBelieved = false, fillsTable = false, changesMembers = false } = await import(`./attacks/${name}.mjs`);
    for (const by of attackers) all.push({ attacks: [name], by, isBelieved, fillsTable, changesMembers });
  }
  if (!short) return (backend ? [backend] : BACKENDS).flatMap((one) => all.map((run) => ({ ...run, backend: one })));
  return ['anybody', 'stranger'].flatMap((by, i) => {
    const made = all.filter((run) => run.by === by);
    const together = { attacks: made.flatMap((run) => run.attacks), isBelieved: made.some((run) => run.isBelieved), fillsTable: made.some((run) => run.fillsTable) };
    return made.length > 0 ? [{ ...together, by, backend: backend ?? BACKENDS[i] }] : [];
  });
}

async function run({ attacks, by, backend }, { profile, seconds, patienceMs }) {
  const options = { backend, profile, keys: by === 'anybody' ? 'none' : [KEY] };
  const cluster = await WorkingCluster.start(options, patienceMs);
  const members = cluster.addresses;
  const attackerOptions = { members, memberOptions: { ...options, seeds: members }, key: by === 'member' ? KEY : undefined };
  const attack = async () => {
    const totals = { packets: 0, bytes: 0, connections: 0, seconds: 0, packetsHeard: 0, bytesHeard: 0 };
    for (const name of attacks) {
      const attacker = await startProcess(new URL('attacker.mjs', import.meta.url), { ...attackerOptions, attack: name }, process.execArgv);
      setPriority(attacker.pid, ATTACKER_NICE);
      const spent = await attacker.call('attack', seconds);
      for (const key of Object.keys(totals)) totals[key] += spent[key];
      await attacker.kill();
    }
    return totals;
  };
  const attacking = attack();
  const paid = await cluster.workDuring(attacking);
  return { spent: await attacking, paid };
}

const given = readArguments();
if (given.help) {
  console.log(HELP);
  process.exit();
}
const form = given.short ? FORMS.short : FORMS.full;
const runs = await plan(given);
const results = [];
for (const [i, one] of runs.entries()) {
  const result = { ...one, ...form.limits, ...(await run(one, form).catch((error) => ({ error: error.message }))) };
  if (result.error) console.error(result.error);
  await endAll();
  results.push(result);
  const verdict = missed(result);
  const name = `${one.attacks.join(', ')} by ${one.by}, ${one.backend}`;
  console.log(`${i + 1}/${runs.length} ${name}: ${verdict.length === 0 ? 'held' : `MISSED ${verdict.join('; ')}`}`);
}
const method = methodLine(`make rig NAME=attack${process.argv.length > 2 ? ` ARGS="${process.argv.slice(2).join(' ')}"` : ''}`);
const lines = table(results, method);
console.log(`\n${lines.join('\n')}`);
const bad = results.filter((result) => missed(result).length > 0).length;
console.log(`\n${results.length - bad} held, ${bad} missed`);
process.exitCode = bad > 0 ? 1 : 0;
