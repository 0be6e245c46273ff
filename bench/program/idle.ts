// What a member costs while nothing happens: clusters of each kind run at the same time, with keys.
import { setTimeout as pause } from 'node:timers/promises';
import { median } from '../statistics.ts';
import { Contender } from './contender.ts';
import { buildPeer, buildProgram, show } from './measure.ts';

const MEMBERS = 5;
const SETTLE_MS = 25_000;
const MEASURED_MS = 40_000;

/** Returns the table as Markdown. */
export async function measureIdle(): Promise<string> {
  const hearsay = (features: string) => (name: string) => [
    process.execPath,
    buildProgram('idle-member'),
    name,
    features,
  ];
  const memberlist = buildPeer();
  const kinds: Record<string, (name: string) => string[]> = {
    hearsay: hearsay(''),
    'with a registry': hearsay('registry'),
    'with a registry, shards and a quorum': hearsay('shards'),
    ...(memberlist && { memberlist: (name) => [memberlist, name] }),
  };
  const clusters = new Map<string, Contender[]>();
  try {
    for (const [kind, command] of Object.entries(kinds)) {
      const members: Contender[] = [];
      clusters.set(kind, members);
      let seed = 0;
      for (let i = 0; i < MEMBERS; i++) {
        const member = new Contender(command(`m${i}`));
        members.push(member);
        const port = await member.ask();
        seed ||= port;
        await member.ask(`meet 127.0.0.1:${seed} ${MEMBERS}`);
      }
    }
    const all = [...clusters.values()].flat();
    await pause(SETTLE_MS);
    const before = new Map(all.map((member) => [member, member.cpuMs]));
    await pause(MEASURED_MS);
    const usedMs = (member: Contender): number => member.cpuMs - (before.get(member) as number);
    const costs = new Map(
      [...clusters].map(([kind, members]) => [kind, median(members.map(usedMs)) / (MEASURED_MS / 1000)]),
    );
    for (const member of all) if ((await member.ask('members')) !== MEMBERS) throw new Error('a cluster is not whole');
    const memory = (kind: string): string =>
      show(median(clusters.get(kind)?.map(({ residentMb }) => residentMb) ?? []), 'MiB');
    const ratio = (cost: number): string => show(cost / (costs.get('memberlist') ?? Number.NaN), 'x');
    return [
      '| an idle member of five, encrypted | CPU, ms per second | against memberlist | RSS of the process |',
      '|---|---:|---:|---:|',
      ...[...costs].map(([kind, cost]) => `| ${kind} | ${cost.toPrecision(2)} | ${ratio(cost)} | ${memory(kind)} |`),
      '',
      `An empty Node process has an RSS of ${show(await emptyResidentMb(), 'MiB')}.`,
    ].join('\n');
  } finally {
    await Promise.all([...clusters.values()].flat().map((member) => member.end()));
  }
}

async function emptyResidentMb(): Promise<number> {
  const empty = new Contender([
    process.execPath,
    '--input-type=module',
    '-e',
    'console.log(0); process.stdin.resume()',
  ]);
  await empty.ask();
  const { residentMb } = empty;
  await empty.end();
  return residentMb;
}
