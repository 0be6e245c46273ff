import { totalmem } from 'node:os';

/** Both fields are undefined when there is no limit. */
export interface ContainerLimits {
  readonly memoryBytes?: number;
  /** What this process has left of `memoryBytes`. process.availableMemory() would count the page cache as used. */
  readonly freeBytes?: number;
}

/** The memory limit of this process's container. `node:os` describes the whole host. */
export function containerLimits(): ContainerLimits {
  const memoryBytes = process.constrainedMemory();
  if (!(memoryBytes > 0 && memoryBytes < totalmem())) return {};
  return { memoryBytes, freeBytes: Math.max(0, memoryBytes - process.memoryUsage.rss()) };
}
