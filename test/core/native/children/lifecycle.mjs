// A process that brings a native handle to one stage of its life, and ends there. lifecycle.test.ts runs it
// with --expose-gc.
import { parentPort, Worker } from 'node:worker_threads';
import { chooseBackend } from '../../../../src/core/kernels/backend.ts';
import { HEADER } from '../../../../src/core/kernels/layout.ts';
import { nativeClass } from '../../../../src/core/kernels/native.ts';
import { makeTurn } from './turn.mjs';

const backend = () => chooseBackend('native');
const native = () => backend().createEngineKernels({ rngSeed: 1, shared: true });
const bytes = (text) => new TextEncoder().encode(text);
const settle = () => new Promise((resolve) => setImmediate(resolve));

/** Runs this file again as a thread, with another stage. Resolves with its first message. */
const thread = (name) =>
  new Promise((resolve, reject) => {
    const worker = new Worker(new URL(import.meta.url), { argv: [name] });
    // 'exit' can follow the message at once, before any promise continues.
    const ended = new Promise((onExit) => worker.once('exit', onExit));
    worker.once('message', (message) => resolve({ worker, message, ended }));
    worker.once('error', reject);
  });
const expectSame = (got, expected, what) => {
  if (got !== expected) throw new Error(`${what}: ${got} is not ${expected}`);
};

const stages = {
  loaded: () => backend(),
  created: () => void native(),
  held: () => {
    globalThis.kernels = native();
  },
  used: () => {
    const { kernels, turn } = makeTurn(backend());
    for (let i = 0; i < 60; i++) turn();
    globalThis.kernels = kernels;
  },
  moved: () => {
    const { kernels, turn } = makeTurn(backend());
    turn();
    const { names, profiles, codec, table, queue, sync } = kernels;
    for (const kernel of [names, profiles, codec, table, queue, sync.digest, sync.delta])
      kernel.setArena(kernel.arena.slice(0));
    turn();
    globalThis.kernels = kernels;
  },
  'construction failed': () => {
    for (const name of ['Interner', 'PacketCodec', 'MemberTable', 'BroadcastQueue', 'Digest', 'Delta']) {
      const Handle = nativeClass(name);
      for (let i = 0; i < 200; i++) {
        try {
          new Handle(new Uint8Array(256));
        } catch {}
      }
    }
    globalThis.gc();
  },
  collected: async () => {
    for (let i = 0; i < 100; i++) native();
    globalThis.gc();
    await settle();
  },
  'collected but not finalized': () => {
    for (let i = 0; i < 100; i++) native();
    globalThis.gc();
    process.exit(0);
  },
  'exit inside': () => {
    const { turn } = makeTurn(backend());
    turn();
    process.on('exit', turn);
    process.exit(0);
  },
  'exit while threads are inside': async () => {
    await Promise.all(Array.from({ length: 4 }, () => thread('endless')));
    process.exit(0);
  },
  'worker ended by itself': async () => {
    const { ended } = await thread('used in a thread');
    expectSame(await ended, 0, 'exit code');
  },
  'worker exits inside': async () => {
    const { ended } = await thread('exit in a thread');
    expectSame(await ended, 0, 'exit code');
  },
  'worker terminated, its memory goes on': async () => {
    const { worker, message } = await thread('endless');
    await worker.terminate();
    // The thread was not stopped in the middle of a call: the sequence lock is open, and another handle can
    // use the same memory.
    expectSame(new Uint32Array(message.table)[HEADER.seq >>> 2] & 1, 0, 'sequence lock');
    const Interner = nativeClass('Interner');
    const names = new Interner(new Uint8Array(message.names));
    const id = names.lookup(bytes('alpha'));
    expectSame(id > 0, true, 'name known');
    expectSame(names.intern(bytes('alpha')), id, 'name id');
  },

  // Threads of the stages above.
  endless: () => {
    const { kernels, turn } = makeTurn(backend());
    turn();
    parentPort.postMessage({ table: kernels.table.arena, names: kernels.names.arena });
    for (;;) turn();
  },
  'used in a thread': () => {
    const { kernels, turn } = makeTurn(backend());
    turn();
    globalThis.kernels = kernels;
    parentPort.postMessage('used');
  },
  'exit in a thread': () => {
    const { turn } = makeTurn(backend());
    turn();
    process.on('exit', turn);
    parentPort.postMessage('used');
    process.exit(0);
  },
};

const stage = process.argv[2];
if (!stages[stage]) throw new Error(`no stage ${stage}`);
await stages[stage]();
