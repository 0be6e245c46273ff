// The performance of the registry: with 1,000 instances in simulation, whose virtual time does not depend on
// the load of this machine, and with the real processes of `make services`.
//
//   node bench/services/main.mjs [--part simulated,members,deployment,processes]
//
// Needs `make build`.
//
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: { part: { type: 'string', default: 'simulated,members,deployment,processes' } },
});

const quantile = (list, share) => [...list].sort((a, b) => a - b)[Math.ceil(share * list.length) - 1];
const times = (list) => `${Math.round(quantile(list, 0.5))} / ${Math.round(quantile(list, 0.99))} ms`;
const number = (value) => value.toLocaleString('en-US', { maximumFractionDigits: 2 });

const CRASH = 'a member crashed: another one offers its instances for, half / 99 % of the members';
const NEW = 'a new instance is offered after, half / 99 % of the members';

const PARTS = {
  simulated: async () => {
    const { instancesUs, news, rest } = await import('./simulated.mjs');
    const { crashed, added } = await news();
    return [
      [CRASH, '1,000 ms', times(crashed)],
      [NEW, '1,000 ms', times(added)],
      ['`instances()` with 100 instances (time of this machine)', '2 us', `${number(await instancesUs())} us`],
      ['gossip that the registry adds at rest, per member', '50 bytes/s', `${number(await rest())} bytes/s`],
    ];
  },
  members: async () => {
    const { measure } = await import('./processes.mjs');
    const { crashed, added } = await measure();
    return [
      [CRASH, '1,000 ms', times(crashed)],
      [NEW, '1,000 ms', times(added)],
    ];
  },
  deployment: async () => {
    const { deploy } = await import('./simulated.mjs');
    const { calls, failed } = await deploy();
    return [
      ['1,000 instances on 20 members replaced, four members at a time, with `drain()`', '0 failed', `${failed} failed of ${number(calls)} calls`],
    ];
  },
};

/** The output of `make services`. It fails when a prediction was wrong. */
function demo() {
  const file = fileURLToPath(new URL('../../examples/services/main.mjs', import.meta.url));
  const { status, stdout } = spawnSync(process.execPath, [file], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });
  if (status !== 0) throw new Error(`make services ended with ${status}:\n${stdout}`);
  return ['```', stdout.trimEnd(), '```'];
}

async function table(part) {
  const rows = await PARTS[part]();
  return [`| ${part === 'members' ? 'a process for each member' : 'simulation'} | goal | measured |`, '|---|---:|---:|', ...rows.map((row) => `| ${row.join(' | ')} |`)];
}

for (const part of values.part.split(',')) {
  const lines = part === 'processes' ? demo() : await table(part);
  console.log(`${lines.join('\n')}\n`);
  const command = `node bench/services/main.mjs --part ${part}`;
  console.log(methodLine(command));
}
