import { expect, test, vi } from 'vitest';
import { containerLimits } from '../../src/cli/container.ts';
import { hardware } from '../../src/cli/provenance.ts';
import { checkMemory } from '../../src/lab/loadtest/run.ts';

const MIB = 2 ** 20;

test("a container's memory is the limit that Node reports, less what the process has", () => {
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(128 * MIB);
  vi.spyOn(process.memoryUsage, 'rss').mockReturnValue(20 * MIB);
  expect(containerLimits()).toEqual({ memoryBytes: 128 * MIB, freeBytes: 108 * MIB });
  expect(hardware()).toMatch(/ cores, container of 128 MiB$/);
});

test.each([undefined, 0, 2 ** 63, 2 ** 64])('a machine has no limit when Node reports %s', (bytes) => {
  vi.spyOn(process, 'constrainedMemory').mockReturnValue(bytes);
  expect(containerLimits()).toEqual({});
  expect(hardware()).toMatch(/ cores$/);
});

test('a container of 128 MiB refuses 2,000 nodes, and still runs a few', () => {
  expect(() => checkMemory(2000, 'linux', false, 110 * MIB)).toThrow(/0\.1 GiB are free in this container$/);
  expect(() => checkMemory(50, 'linux', false, 110 * MIB)).not.toThrow();
});
