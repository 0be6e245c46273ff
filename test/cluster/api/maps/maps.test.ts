// Replicated maps on real sockets.
import { AsyncLocalStorage } from 'node:async_hooks';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { ClusterMap, MapChange } from 'hearsay';
import { describe, expect, it } from 'vitest';
import { startNode, startNodes } from '../../../helpers/clusters.ts';
import { repoPath } from '../../../helpers/files.ts';
import { suiteFolder } from '../../../helpers/folders.ts';
import { LONG } from '../../../helpers/long.ts';
import { SWEEP, sweep } from '../../../helpers/sweep.ts';

const KILLS = sweep(2, 25);
const directory = suiteFolder();

const text = (value: Uint8Array | undefined): string | undefined => value && Buffer.from(value).toString();

/** Resolves when the condition holds. Checks it again after each change of the map. */
async function until(map: ClusterMap, condition: () => boolean): Promise<void> {
  const changes = map.subscribe({ signal: AbortSignal.timeout(20_000) });
  if (condition()) return void (await changes.return());
  for await (const _ of changes) if (condition()) return;
  throw new Error(`${map.name} did not get there: ${JSON.stringify(map.stats)}`);
}

describe.each(['worker', 'inline'] as const)('a map of a cluster on thread %s', (thread) => {
  it('runs a listener in the async context of its own write, or in none', LONG, async () => {
    const [a, b] = (await startNodes(['a', 'b'], { thread })).map((node) => node.map('m'));
    const request = new AsyncLocalStorage();
    const contexts = new Map();
    a.on('change', ({ type, key }) => contexts.set(`${type} ${key}`, request.getStore()));
    // This write arms the timer that finds its expiry, and begins the exchange that brings the other one.
    request.run('mine', () => a.set('local', 'v', { ttlMs: 1000 }));
    b.set('remote', 'v');
    await request.run('mine', () => a.synced());
    await until(a, () => contexts.size === 3);
    expect(Object.fromEntries(contexts)).toStrictEqual({
      'set local': 'mine',
      'set remote': undefined,
      'expire local': undefined,
    });
  });

  it('a replicated map spreads its writes, repairs missing ones, and can be found by name', LONG, async () => {
    const nodes = await startNodes(['a', 'b', 'c'], { thread });
    const maps = nodes.map((node) => node.map('services', { antiEntropyIntervalMs: 500 }));
    const [a, b, c] = maps as [ClusterMap, ClusterMap, ClusterMap];
    a.setJson('config', { limit: 3 });
    a.own.set('web', '8080');
    await Promise.all([b, c].map((map) => until(map, () => map.has('config') && map.of('a').get('web') !== undefined)));
    expect(b.getJson('config')).toEqual({ limit: 3 });
    expect(c.owners()).toEqual(['a']);
    b.delete('config');
    c.set('large', new Uint8Array(50_000).fill(1));
    await Promise.all(maps.map((map) => until(map, () => !map.has('config') && map.get('large')?.length === 50_000)));
    expect(nodes[0]?.map('services')).toBe(a);
    expect(() => nodes[0]?.map('services', {})).toThrow(/is open already/);
    expect(nodes[0]?.mapNames()).toEqual(['services']);
    const report = await a.exchange('b');
    expect(report).toMatchObject({ peer: 'b', isComplete: true, strategy: 'checksum-first' });
    await expect(a.exchange('nobody')).rejects.toMatchObject({ code: 'ERR_MEMBER_UNKNOWN' });
    // A member that joins late gets everything.
    const late = await startNode('late', { thread, seeds: [nodes[0]?.self.address as string] });
    const map = late.map('services');
    await until(map, () => map.get('large') !== undefined && map.of('a').get('web') !== undefined);
  });
});

describe('a map', () => {
  it('a map reports changes as events and as an iterator that ends with the cluster', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b']);
    const [ours, theirs] = [a?.map('m') as ClusterMap, b?.map('m') as ClusterMap];
    const heard: MapChange[] = [];
    theirs.on('change', (change) => heard.push(change));
    const told: string[] = [];
    const reading = (async () => {
      for await (const { type, key, value } of theirs.subscribe({ prefix: 'x/' }))
        told.push(`${type} ${key} ${text(value)}`);
    })();
    ours.set('x/1', 'one');
    ours.set('y/1', 'other');
    await until(theirs, () => theirs.has('x/1') && theirs.has('y/1'));
    theirs.delete('x/1');
    await b?.stop();
    await reading;
    expect(told).toEqual(['set x/1 one', 'delete x/1 undefined']);
    expect(heard.map(({ key }) => key).sort()).toEqual(['x/1', 'x/1', 'y/1']);
    expect(() => theirs.set('x/2', 'v')).toThrow(expect.objectContaining({ code: 'ERR_MAP_CLOSED' }));
    expect(text(theirs.get('y/1'))).toBe('other');
  });

  it('a program can wait until a map was compared with others, and the wait ends on close or abort', LONG, async () => {
    const early = await startNode('early');
    const ours = early.map('m');
    await expect(ours.synced()).resolves.toBe(0);
    for (let i = 0; i < 300; i++) ours.set(`k${i}`, 'v');
    const late = await startNode('late', { seeds: [early.self.address], requireJoin: true });
    const map = late.map('m', { gossipFanout: 0, antiEntropyIntervalMs: 0 });
    await expect(map.synced()).resolves.toBe(1);
    expect(map.size).toBe(300);
    const next = late.map('next');
    await expect(next.synced({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'ERR_ABORTED' });
    const waiting = next.synced();
    next.close();
    await expect(waiting).rejects.toMatchObject({ code: 'ERR_MAP_CLOSED' });
    await expect(next.synced()).rejects.toMatchObject({ code: 'ERR_MAP_CLOSED' });
  });

  it('a node that speaks plain memberlist refuses to open a map', async () => {
    const node = await startNode('plain', { tuning: { extensions: false } });
    expect(() => node.map('m')).toThrow(expect.objectContaining({ code: 'ERR_MAP_UNAVAILABLE' }));
  });

  it('a map is saved to disk and restored, and a damaged or missing file causes an error', LONG, async () => {
    const file = join(directory, 'one');
    const map = (await startNode('a')).map('m');
    map.set('k', 'v');
    await expect(map.snapshot(file)).resolves.toBeGreaterThan(20);
    const other = (await startNode('b')).map('m');
    await expect(other.restore(file)).resolves.toMatchObject({ records: 1 });
    expect(text(other.get('k'))).toBe('v');
    await writeFile(`${file}.cut`, (await readFile(file)).subarray(0, 30));
    await expect(other.restore(`${file}.cut`)).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_INVALID' });
    await expect(other.restore(`${file}.none`)).rejects.toMatchObject({ code: 'ERR_SNAPSHOT_FAILED' });
    await expect(map.snapshot(join(directory, 'no', 'such', 'place'))).rejects.toMatchObject({
      code: 'ERR_SNAPSHOT_FAILED',
    });
  });

  // Guarantee map-2
  it(`a process killed in the middle of saving leaves the old or the new snapshot, ${KILLS} times`, SWEEP, async () => {
    const reader = (await startNode('reader')).map('m');
    const script = repoPath('test/helpers/snapshot-writer.mjs');
    const file = join(directory, 'killed');
    for (let kill = 0; kill < KILLS; kill++) {
      const child = spawn(process.execPath, [script, file], { stdio: ['ignore', 'pipe', 'inherit'] });
      let written = 0;
      for await (const line of createInterface({ input: child.stdout })) {
        written = Number(line);
        // Kill it while it writes the next snapshot, each time a little later.
        if (written > kill % 5) child.kill('SIGKILL');
      }
      if (child.exitCode === null && child.signalCode === null) await once(child, 'exit');
      expect(child.signalCode).toBe('SIGKILL');
      const { records } = await reader.restore(file);
      expect(records).toBe(201);
      // The file holds the last snapshot that was reported as written, or the one that was being written. The
      // count of this process is newer than those of the processes before it.
      expect(Number(text(reader.get('count')))).toBeGreaterThanOrEqual(written);
    }
  });
});
