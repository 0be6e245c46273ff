// The writer of `make watchers`, with the arguments PORT and WRITES_PER_SECOND. It has its own process, because the
// work of an HTTP client would otherwise count as the latency of the DNS lookups.
import assert from 'node:assert/strict';
import { request } from 'node:http';

const KEYS = 100;
const [port, perSecond] = process.argv.slice(2).map(Number) as [number, number];
let writes = 0;

setInterval(() => {
  request({ host: '127.0.0.1', port, method: 'PUT', path: `/v1/kv/other/${writes % KEYS}` }, (answer) =>
    assert.equal(answer.resume().statusCode, 200),
  ).end(`${writes++}`);
}, 1000 / perSecond);
process.send?.('started');
