const { once } = require('node:events');
const { createServer } = require('node:http');
const { expect, test } = require('@jest/globals');
const { Cluster } = require('hearsay');

test('a POST that one instance refuses goes to the other', async () => {
  const cluster = await Cluster.start({ bind: '127.0.0.1:0' });
  const registry = cluster.registry();
  const serve = async (weight) => {
    const server = createServer((request, response) => request.pipe(response)).listen(0, '127.0.0.1');
    await once(server, 'listening');
    await registry.register({ name: 'web', port: server.address().port, weight });
    return server;
  };
  const working = await serve(1);
  try {
    await once((await serve(65_535)).close(), 'close');
    globalThis.fetch = registry.fetch;
    const response = await fetch('http://web.service.hearsay/', { method: 'POST', body: Buffer.from('x') });
    expect(await response.text()).toBe('x');
  } finally {
    await cluster.shutdown({ close: working });
  }
});
