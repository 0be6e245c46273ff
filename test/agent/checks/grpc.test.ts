import { createServer } from 'node:http2';
import { afterAll, expect, test } from 'vitest';
import { runCheck } from '../../../src/agent/checks/run.ts';
import { listening } from '../../helpers/servers.ts';

/** What the server got as the message of a request. */
let asked = '';

// It speaks the health protocol of gRPC: 'web' serves, 'db' does not, and others are unknown.
const server = createServer();
server.on('stream', (stream, headers) => {
  let body = Buffer.alloc(0);
  stream.on('data', (piece: Buffer) => {
    body = Buffer.concat([body, piece]);
  });
  stream.on('end', () => {
    asked = `${headers[':path']} ${body.toString('hex')}`;
    const name = body.subarray(7).toString();
    const status = { web: 1, db: 2 }[name];
    const head = { ':status': 200, 'content-type': 'application/grpc' };
    if (status === undefined) return void stream.respond({ ...head, 'grpc-status': '5' }, { endStream: true });
    stream.respond(head, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.end(Buffer.from([0, 0, 0, 0, 2, 8, status]));
  });
});
const serverPort = await listening(server);

afterAll(() => void server.close());

const check = (service: string, port = serverPort) =>
  runCheck(
    { type: 'grpc', address: `127.0.0.1:${port}/${service}`, usesTls: false, verifiesTls: true },
    1000,
    new AbortController().signal,
  );

test('a gRPC check passes only when the service says that it serves', async () => {
  expect(await check('web')).toMatchObject({ status: 'passing', output: expect.stringContaining('web: SERVING') });
  expect(asked).toBe('/grpc.health.v1.Health/Check 00000000050a03776562');
  expect(await check('db')).toMatchObject({ status: 'critical', output: expect.stringContaining('NOT_SERVING') });
  expect(await check('other')).toMatchObject({ status: 'critical', output: expect.stringContaining('gRPC status 5') });
  expect(await check('web', 1)).toMatchObject({ status: 'critical', output: expect.stringContaining('ECONNREFUSED') });
});
