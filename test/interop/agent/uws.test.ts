import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { httpServerContract } from '../../agent/http/server.contract.ts';
import { freeAddress } from '../../helpers/servers.ts';
import { AgentProcess } from './agent-process.ts';

httpServerContract('uWebSockets.js', {
  server: 'uws',
  uwsFrom: join(process.env['INTEROP_UWS'] as string, 'any-file.js'),
});

test("beside uWebSockets.js, the port of --metrics answers a load balancer's HTTP/1.0", async () => {
  const address = await freeAddress();
  const environment = [`NODE_PATH=${join(process.env['INTEROP_UWS'] as string, 'node_modules')}`];
  const args = ['--bind', '127.0.0.1:0', '--http', '0', '--http-server', 'uws', '--metrics', address];
  const agent = await AgentProcess.startWith(environment, 'a', ...args);
  onTestFinished(() => agent.stop());
  const socket = connect(Number(address.split(':')[1]), '127.0.0.1');
  socket.write('GET /healthz HTTP/1.0\r\n\r\n');
  expect(await text(socket)).toMatch(/^HTTP\/1\.1 200 /);
});
