import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { BackendName } from '../../../src/core/kernels/contract.ts';
import { loadNative } from '../../../src/core/kernels/native.ts';
import { type PoolInput, runJob } from '../../../src/core/pool/jobs.ts';
import { JobPool } from '../../../src/core/pool/pool.ts';
import { readCompress } from '../../../src/core/wire/decode.ts';
import { MsgpackReader } from '../../../src/core/wire/msgpack.ts';
import { type OpenJob, type PackJob, pack } from '../../../src/core/wire/stream-job.ts';
import { STREAM_LIMITS } from '../../../src/core/wire/stream-limits.ts';
import { testFolder } from '../../helpers/folders.ts';
import { LONG } from '../../helpers/long.ts';
import { encodePushPull, nodeState } from '../wire/push-pull.ts';

const BACKENDS: BackendName[] = loadNative().addon ? ['native', 'js'] : ['js'];
function state(length: number): Uint8Array {
  const fieldsOf = (i: number) => ({ addr: Uint8Array.of(10, 0, i >> 8, i & 255), meta: null, vsn: null });
  const states = Array.from({ length }, (_, i) => nodeState(`m${i}`, '', fieldsOf(i)));
  return encodePushPull(false, states);
}

const message = state(10_000);
const packJob: PackJob = { kind: 'pack', message };
const packed = pack(packJob, {});
const openJob: OpenJob = {
  kind: 'open',
  data: readCompress(new MsgpackReader(packed, 1)).data,
  isCompressed: true,
  acceptor: true,
  limits: STREAM_LIMITS,
};

/** A pool with one user, released after the test. */
function started(pool: JobPool): JobPool {
  pool.acquire();
  onTestFinished(() => pool.release());
  return pool;
}

describe('the job pool', () => {
  it.each(BACKENDS)(
    'the job pool packs and opens messages on its own thread with the same result (%s)',
    LONG,
    async (backend) => {
      const pool = started(new JobPool());
      expect(Buffer.compare(await pool.pack(backend, packJob), packed)).toBe(0);
      const opened = await pool.open(backend, openJob);
      expect('message' in opened && Buffer.compare(opened.message, message)).toBe(0);
      expect(pool.stats).toEqual({ done: 2, inline: 0 });
      // The input was copied. So this thread could have done the work if the pool's thread had failed.
      expect(message.length).toBeGreaterThan(0);
    },
  );

  it('the job pool tells why a message cannot be opened', async () => {
    const pool = started(new JobPool());
    const cut = { ...openJob, data: openJob.data.subarray(0, 1000) };
    expect(await pool.open('js', cut)).toMatchObject({ text: 'lzw: invalid code', answered: true });
    const tight = { ...openJob, limits: { ...STREAM_LIMITS, decompressedBytes: 4096 } };
    expect(await pool.open('js', tight)).toMatchObject({ text: 'decompressed message is larger than limit (4096)' });
  });

  it('the job pool works on the calling thread when it cannot have its own, and does not ask again', async () => {
    let opens = 0;
    const pool = started(
      new JobPool(() => {
        opens++;
        return Promise.reject(new Error('no threads here'));
      }),
    );
    for (let i = 0; i < 2; i++) expect(Buffer.compare(await pool.pack('js', packJob), packed)).toBe(0);
    expect([opens, pool.stats]).toEqual([1, { done: 0, inline: 2 }]);
  });

  it.each(['a broken file', 'two free descriptors'])(
    'the job pool works on the calling thread when its own one fails to start with %s',
    LONG,
    async (cause) => {
      const program = ['scripts/run', 'test/core/pool/no-thread.mjs', cause, join(testFolder(), 'worker.cjs')];
      const { stdout } = await promisify(execFile)('sh', ['-c', 'ulimit -n 256 && exec "$@"', 'sh', ...program]);
      expect(JSON.parse(stdout)).toEqual({ done: 0, inline: 1 });
    },
  );

  it('the job pool works on the calling thread when its own one dies in the middle of a job', async () => {
    const run = (): Promise<unknown> => Promise.reject(new Error('the thread ended'));
    const pool = started(new JobPool(() => Promise.resolve({ run, destroy: () => Promise.resolve() })));
    const opened = await pool.open('js', openJob);
    expect('message' in opened && opened.message.length).toBe(message.length);
  });

  it('the job pool starts its thread with the first job and ends it with the last user', async () => {
    const story: string[] = [];
    const pool = new JobPool(() => {
      story.push('open');
      const run = (input: PoolInput): Promise<unknown> => Promise.resolve(runJob(input));
      return Promise.resolve({ run, destroy: () => Promise.resolve(void story.push('end')) });
    });
    pool.acquire();
    pool.acquire();
    expect(story).toEqual([]);
    await pool.pack('js', packJob);
    await pool.pack('js', packJob);
    await pool.release();
    expect(story).toEqual(['open']);
    await pool.release();
    expect(story).toEqual(['open', 'end']);
    pool.acquire();
    await pool.pack('js', packJob);
    await pool.release();
    expect(story).toEqual(['open', 'end', 'open', 'end']);
  });

  it('the job pool moves large messages to its thread without a copy, and they fail with it', async () => {
    const given: number[] = [];
    const run = (input: PoolInput, transfer: ArrayBuffer[] = []): Promise<unknown> => {
      given.push(transfer.length);
      structuredClone(input, { transfer });
      return Promise.reject(new Error('the thread ended'));
    };
    const pool = started(new JobPool(() => Promise.resolve({ run, destroy: () => Promise.resolve() })));
    await expect(pool.pack('js', { kind: 'pack', message: new Uint8Array(2 ** 21) })).rejects.toThrow(
      'the thread ended',
    );
    expect([given, pool.stats]).toEqual([[1], { done: 0, inline: 0 }]);
    await pool.pack('js', { kind: 'pack', message: new Uint8Array(1000) });
    expect(pool.stats.inline).toBe(1);
  });

  it('a job pool without users works on the calling thread', async () => {
    const pool = new JobPool(() => Promise.reject(new Error('nobody asked for it')));
    await pool.pack('js', packJob);
    expect(pool.stats).toEqual({ done: 0, inline: 1 });
  });
});

it.each(BACKENDS)(
  'an answer of ordinary size does not wait for a thread to start, if C++ opens it (%s)',
  LONG,
  async (backend) => {
    const threadsOpened = async (nodes, acceptor) => {
      let count = 0;
      const pool = new JobPool(async () => {
        count++;
        return { run: async (input) => runJob(input), destroy: async () => {} };
      });
      pool.acquire();
      const message = state(nodes);
      const { data } = readCompress(new MsgpackReader(pack({ kind: 'pack', message }, {}), 1));
      const opened = await pool.open(backend, {
        kind: 'open',
        data,
        isCompressed: true,
        acceptor,
        limits: STREAM_LIMITS,
      });
      expect(Buffer.compare(opened.message, message)).toBe(0);
      return count;
    };
    expect(await threadsOpened(10_000, false)).toBe(backend === 'native' ? 0 : 1);
    expect(await threadsOpened(10_000, true)).toBe(1);
    expect(await threadsOpened(40_000, false)).toBe(1);
  },
);
