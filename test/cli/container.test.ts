import { expect, test } from 'vitest';
import { containerLimits } from '../../src/cli/container.ts';
import { hardware } from '../../src/cli/provenance.ts';
import { checkMemory } from '../../src/lab/loadtest/run.ts';

const MIB = 2 ** 20;
const limitsOf = (own: string, files: Record<string, string | number>) =>
  containerLimits((path) =>
    path === '/proc/self/cgroup' ? own : `${files[path.replace('/sys/fs/cgroup/', '')] ?? ''}\n`,
  );

test('the tightest limits of cgroup v2 count, and neither the page cache nor a soft limit does', () => {
  const limits = limitsOf('0::/pod/app\n', {
    'pod/app/memory.max': 'max',
    'pod/app/memory.high': MIB,
    'pod/app/cpu.max': '150000 100000',
    'pod/memory.max': 128 * MIB,
    'pod/memory.stat': `anon ${20 * MIB}\nfile ${100 * MIB}\ninactive_anon 1`,
    'pod/cpu.max': 'max 100000',
  });
  expect(limits).toEqual({ cores: 1.5, memoryBytes: 128 * MIB, freeBytes: 108 * MIB });
  expect(hardware(limits)).toMatch(/ cores, container of 1\.5 cores and 128 MiB$/);
});

test('a container of cgroup v1 has its own limits at the root', () => {
  const limits = limitsOf('5:pids:/docker/1\n4:memory:/docker/1\n3:cpu,cpuacct:/docker/1\n', {
    'memory/memory.limit_in_bytes': 128 * MIB,
    'memory/memory.stat': `cache 1\nrss 1\ntotal_rss ${28 * MIB}`,
    'cpu/cpu.cfs_quota_us': 200_000,
    'cpu/cpu.cfs_period_us': 100_000,
  });
  expect(limits).toEqual({ cores: 2, memoryBytes: 128 * MIB, freeBytes: 100 * MIB });
});

test.each(['', '4:memory:/\n3:cpu:/\n0::/\n'])('a machine without limits has none: %j', (own) => {
  const limits = limitsOf(own, {
    'memory/memory.limit_in_bytes': '9223372036854771712',
    'cpu/cpu.cfs_quota_us': -1,
    'cpu/cpu.cfs_period_us': 100_000,
  });
  expect(limits).toEqual({});
  expect(hardware(limits)).toMatch(/ cores$/);
});

test('a container of 128 MiB refuses 2,000 nodes, and still runs a few', () => {
  expect(() => checkMemory(2000, 'linux', false, 110 * MIB)).toThrow(/0\.1 GiB are free in this container$/);
  expect(() => checkMemory(50, 'linux', false, 110 * MIB)).not.toThrow();
});
