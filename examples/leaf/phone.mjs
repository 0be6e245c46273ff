// A phone: it takes part in a cluster and holds no list of members. Give it the key, and the address of any member:
//
//   HEARSAY_KEYS=$(cat key) node examples/leaf/phone.mjs 10.0.0.1:7946
import { Cluster } from 'hearsay';

const phone = await Cluster.start({ role: 'leaf', name: `phone-${process.pid}`, seeds: process.argv.slice(2) });
phone.on('message', ({ from, data, via }) => console.log(`${from} says (${via}): ${Buffer.from(data)}`));
console.log(`${phone.name} is attached to ${phone.cores.join(' and ')}`);

const { delivered } = await phone.broadcast('I am here');
console.log(`${delivered} members have heard of me`);

const settings = phone.map('settings');
console.log(`the colour is ${Buffer.from((await settings.get('colour')) ?? 'not set')}`);

for (const { host, port } of await phone.registry().instances('web')) console.log(`web is at ${host}:${port}`);

process.once('SIGINT', () => phone.leave());
