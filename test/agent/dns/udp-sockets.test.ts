import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { DnsServer } from '../../../src/agent/dns/server.ts';
import { interfaces } from '../../../src/cluster/input/advertise.ts';

test('a server on all addresses answers from the one that was asked', async () => {
  const onFault = vi.fn();
  const server = await DnsServer.listen({ host: '0.0.0.0', port: 0, answer: (packet) => Buffer.from(packet), onFault });
  const client = createSocket('udp4').bind(0, '127.0.0.1');
  onTestFinished(() => server.close().then(() => void client.close()));
  for (const { address, family } of interfaces().flatMap(([, entries]) => entries)) {
    if (family !== 'IPv4') continue;
    client.send('question', server.port, address);
    expect((await once(client, 'message'))[1].address).toBe(address);
  }
  expect(onFault).not.toHaveBeenCalled();
});
