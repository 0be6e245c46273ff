// A process with the members that have no agent. Arguments: the checkout, and a seed.
import { setTimeout as sleep } from 'node:timers/promises';
import type * as Hearsay from '../../src/index.ts';
import { instance, KEY, MEMBERS, PER_MEMBER, range } from './instances.ts';

const [build, seed = ''] = process.argv.slice(2);
const { Cluster }: typeof Hearsay = await import(`${build}/dist/esm/index.js`);
const registries: Hearsay.Registry[] = [];
for (const n of range(MEMBERS, 1)) {
  const cluster = await Cluster.start({ name: `m${n}`, bind: `127.0.3.${n}:7946`, seeds: [seed], keys: [KEY] });
  registries.push(cluster.registry());
}
for (const [n, registry] of registries.entries()) {
  for (const i of range(PER_MEMBER, PER_MEMBER * (n + 1))) {
    const { Name, Address, Port, Tags, Meta } = instance(i);
    await registry.register({ name: Name, host: Address, port: Port, tags: Tags, meta: Meta });
    if (i % 100 === 0) await sleep(30);
  }
}
