// What the limits for each datagram cost an honest one: the engine handles the same datagrams with and
// without them. Needs `make build`.
//
//   node bench/attack/price.mjs [--pairs 9]
//
// Each measurement runs in its own process, and both kinds take turns. The table has medians of processor
// times, and of the pairs' ratios.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { chooseBackend } from '../../modules/kernels/backend.js';
import { fast } from '../../modules/protocol/base/config.js';
import { GossipEngine } from '../../modules/protocol/engine.js';
import { Gate } from '../../modules/protocol/packets/gate.js';
import { AddressValidation } from '../../modules/protocol/probe/address-validation.js';
import { encodeUser } from '../../modules/wire/messages.js';
import { methodLine } from '../../scripts/markers.mjs';
import { aliveGhost, compound, encoded, ping, pushPull } from './wire.mjs';

const MEMBERS = 100;
/** So many members send the datagrams. */
const SENDERS = 16;
const WARM_UP = 20_000;
const DATAGRAMS = 100_000;
const HOST = Uint8Array.of(127, 0, 0, 1);
const addressOf = (i) => ({ addr: HOST, port: 10_000 + i });
const SOURCE = { sourceAddr: HOST, sourcePort: 10_001, sourceNode: Buffer.from('ghost-1') };
/** Datagrams of members. */
const KINDS = {
  'a ping': ping({ seqNo: 1, node: Buffer.from('a'), ...SOURCE }),
  'news of 20 members': compound(Array.from({ length: 20 }, (_, i) => aliveGhost(i, addressOf(i)))),
  'a user message': encoded(encodeUser, Buffer.from('hello')),
};

function removeLimits() {
  Gate.prototype.begin = () => {};
  Gate.prototype.mayAsk = () => true;
  Gate.prototype.allows = () => true;
  AddressValidation.prototype.screen = () => {};
}

/** Processor time per datagram, us. */
function measure(datagram) {
  const address = { ip: HOST, port: 9999 };
  const senders = Array.from({ length: SENDERS }, (_, i) => ({ ip: HOST, port: 10_000 + i }));
  const engine = new GossipEngine(fast({ name: 'a', address }), chooseBackend('auto').createEngineKernels({ rngSeed: 1 }));
  const handle = (times) => {
    for (let i = 0; i < times; i++) {
      // Members take turns. A socket uses the same object for all datagrams of one sender.
      engine.addPacket(0, senders[i % SENDERS], datagram);
      engine.handleInbox(0);
      while (engine.pollTransmit()) {}
      while (engine.pollEvent()) {}
    }
  };
  engine.start(0);
  engine.handleStream(0, senders[1], pushPull(MEMBERS, { addressOf }));
  handle(WARM_UP);
  const began = process.cpuUsage();
  handle(DATAGRAMS);
  const { user, system } = process.cpuUsage(began);
  return (user + system) / DATAGRAMS;
}

const { values } = parseArgs({ options: { pairs: { type: 'string', default: '9' }, run: { type: 'string' } } });
if (values.run) {
  if (values.run === 'without') removeLimits();
  console.log(JSON.stringify(Object.values(KINDS).map(measure)));
  process.exit();
}
const run = (kind) => JSON.parse(execFileSync(process.execPath, [fileURLToPath(import.meta.url), '--run', kind], { encoding: 'utf8' }));
const pairs = Array.from({ length: Number(values.pairs) }, () => ({ without: run('without'), with: run('with') }));
const median = (of) => pairs.map(of).sort((a, b) => a - b)[pairs.length >> 1];
const rows = Object.keys(KINDS).map((name, i) => {
  const us = (kind) => median((pair) => pair[kind][i]).toFixed(2);
  const ratio = median((pair) => pair.with[i] / pair.without[i]);
  return `| ${name} | ${us('without')} | ${us('with')} | ${(100 * (ratio - 1)).toFixed(1)} % |`;
});
const head = ['| datagram of a member | without limits, us | with limits, us | more |', '|---|---:|---:|---:|'];
const lines = [...head, ...rows, '', methodLine(`node bench/attack/price.mjs --pairs ${values.pairs}`)];
console.log(lines.join('\n'));
