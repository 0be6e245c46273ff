// The limits of this process's cgroups. `node:os` describes the whole host. process.constrainedMemory() also returns
// soft limits, and process.availableMemory() counts the page cache as used, so both would refuse runs that fit.
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

/** A field is undefined when there is no such limit. */
export interface ContainerLimits {
  readonly cores: number | undefined;
  readonly memoryBytes: number | undefined;
  /** What the processes of the container have left of `memoryBytes`. The page cache counts as free. */
  readonly freeBytes: number | undefined;
}

/** Without a limit, cgroup v1 shows a number near 2^63. */
const NO_LIMIT = 2 ** 60;

function readText(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    // The system has no cgroups, or not this controller.
    return '';
  }
}

export function containerLimits(read = readText): ContainerLimits {
  const cores: number[] = [];
  const memory: number[] = [];
  const free: number[] = [];
  for (const folder of cgroupFolders(read('/proc/self/cgroup'))) {
    const file = (name: string): string => read(`${folder}/${name}`).trim();
    const [quota, period] = (file('cpu.max') || `${file('cpu.cfs_quota_us')} ${file('cpu.cfs_period_us')}`).split(' ');
    if (Number(quota) > 0 && Number(period) > 0) cores.push(Number(quota) / Number(period));
    const limit = Number(file('memory.max') || file('memory.limit_in_bytes'));
    if (!(limit > 0 && limit < NO_LIMIT)) continue;
    memory.push(limit);
    free.push(Math.max(0, limit - Number(/^(?:anon|total_rss) (\d+)$/m.exec(file('memory.stat'))?.[1] ?? 0)));
  }
  const least = (values: number[]): number | undefined => (values.length > 0 ? Math.min(...values) : undefined);
  return { cores: least(cores), memoryBytes: least(memory), freeBytes: least(free) };
}

/** The folders of our cgroups and of their ancestors. A container may see its own cgroup as the root. */
function* cgroupFolders(membership: string): Generator<string> {
  for (const [, controllers = '', own = ''] of membership.matchAll(/^\d+:([^:\n]*):(\/.*)$/gm)) {
    // Version 2 has a single hierarchy, without names.
    const name = controllers.split(',').find((one) => ['', 'cpu', 'memory'].includes(one));
    if (name === undefined) continue;
    for (let path = own; ; path = posix.dirname(path)) {
      yield posix.join('/sys/fs/cgroup', name, path.slice(1));
      if (path === '/') break;
    }
  }
}
