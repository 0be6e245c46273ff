// The same for Node.js, with the npm package `consul`: registers a service at an agent of hearsay, reports
// its health, watches it, and stores a key. It prints a line for each step.
//
//   node client.mjs 7380
import { once } from 'node:events';
import Consul from 'consul';

const consul = new Consul({ port: Number(process.argv[2]) });

const watch = consul.watch({ method: consul.health.service, options: { service: 'cache', passing: true } });
watch.on('error', (error) => {
  console.log(`watch failed: ${error.message}`);
  process.exit(1);
});
/** Resolves when the watch has as many healthy instances. */
async function healthy(count) {
  for (;;) {
    const [entries] = await once(watch, 'change');
    if (entries.length === count) return entries;
  }
}

await healthy(0);
const found = healthy(1);
await consul.agent.service.register({ name: 'cache', id: 'cache-1', port: 6379, tags: ['v7'], check: { ttl: '60s' } });
await consul.agent.check.pass({ id: 'service:cache-1', note: 'it answers' });
const [{ Node, Service }] = await found;
console.log(`the watch has found ${Service.Service} at ${Node.Node}, port ${Service.Port}`);

await consul.kv.set('app/colour', 'blue');
const { Value } = await consul.kv.get('app/colour');
console.log(`the key app/colour has the value ${Value}`);

const failed = healthy(0);
await consul.agent.check.fail({ id: 'service:cache-1', note: 'it is out of memory' });
await failed;
console.log('its check fails, and the watch has heard of it');
await consul.agent.service.deregister('cache-1');
console.log(`${(await consul.catalog.service.nodes('cache')).length} instances are left`);
process.exit();
