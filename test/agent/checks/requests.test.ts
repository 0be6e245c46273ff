// What HTTP, TCP and gRPC checks send, against servers on loopback.
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createSecureServer } from 'node:http2';
import { afterAll, expect, test } from 'vitest';
import { type ActiveWay, runCheck } from '../../../src/agent/checks/run.ts';
import { tlsOptions } from '../../../src/agent/checks/target.ts';
import { readCheck } from '../../../src/agent/services/definition.ts';
import { listening } from '../../helpers/servers.ts';

const pem = readFileSync(new URL('../localhost.pem', import.meta.url));
const slow = new AbortController();
const plain = createServer(async (request, response) => {
  const body = Buffer.concat(await request.toArray());
  const status = Number(request.url?.slice(1));
  if (status) response.writeHead(status, { location: '/' }).end();
  else if (request.url === '/slow') response.write('begun');
  else response.end(`${request.method} ${request.headers.host} [${body}]`);
});
const names: unknown[] = [];
const SNICallback = (name: string, done: (error: null) => void): void => {
  names.push(name);
  done(null);
};
const secure = createSecureServer({ cert: pem, key: pem, allowHTTP1: true, SNICallback }, (_, response) =>
  response.end(),
);
const [port, tlsPort] = [await listening(plain), await listening(secure)];
afterAll(() => [plain, secure].map((server) => server.close()));

const run = (check: object, signal = new AbortController().signal) =>
  runCheck(readCheck({ Name: 'c', Interval: '1s', ...check }, { allowsScripts: false }).way as ActiveWay, 1000, signal);
const passing = (text: string) => ({ status: 'passing', output: expect.stringContaining(text) });

test('an HTTP check sends its Host header, and the body of a GET', async () => {
  const check = { HTTP: `http://127.0.0.1:${port}/`, Header: { Host: ['shop.example.org'] }, Body: 'x' };
  expect(await run(check)).toEqual(passing('Output: GET shop.example.org [x]'));
});

test('after 303 an HTTP check goes on with GET, and after 307 with its method and body', async () => {
  const post = { Method: 'POST', Body: 'x', Header: { host: 'shop' } };
  expect(await run({ HTTP: `http://127.0.0.1:${port}/303`, ...post })).toEqual(passing('Output: GET shop []'));
  expect(await run({ HTTP: `http://127.0.0.1:${port}/307`, ...post })).toEqual(passing('Output: POST shop [x]'));
});

test('an HTTP check passes by its status when its time ends within the body', async () => {
  const abort = () => setImmediate(() => slow.abort());
  subscribe('http.client.response.finish', abort);
  expect(await run({ HTTP: `http://127.0.0.1:${port}/slow` }, slow.signal)).toEqual(passing('200 OK'));
  unsubscribe('http.client.response.finish', abort);
});

test('a check with TLS sends TLSServerName as SNI, and never an IP', async () => {
  const [address, skip] = [`127.0.0.1:${tlsPort}`, { TLSSkipVerify: true }];
  const ways = [
    { TCP: address, TCPUseTLS: true },
    { GRPC: `:${tlsPort}`, GRPCUseTLS: true },
    { HTTP: `https://${address}/` },
  ];
  for (const way of ways)
    for (const name of [{}, { TLSServerName: 'db.internal' }]) await run({ ...way, ...skip, ...name });
  expect(names).toEqual(Array(3).fill('db.internal'));
  expect((await run({ ...ways[0] })).output).toMatch(/self.signed/);
});

test('the certificate has to name TLSServerName, or else the host', () => {
  const certificate = { subject: {}, subjectaltname: 'DNS:db.internal' };
  const outcome = (tlsName: string) =>
    tlsOptions('10.0.0.7', { verifiesTls: true, tlsName }).checkServerIdentity?.('', certificate as never);
  expect([outcome('db.internal'), outcome('')]).toMatchObject([undefined, { code: 'ERR_TLS_CERT_ALTNAME_INVALID' }]);
});
