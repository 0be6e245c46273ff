import { loadNative } from '../kernels/native.ts';
import type { LoadNode } from './load-node.ts';

/**
 * Puts the member tables on huge pages, where the system allows it. Thousands of tables take gigabytes, so that with
 * small pages nearly every access to a row would miss the TLB too.
 */
export function useHugePages(nodes: readonly LoadNode[]): void {
  const addon = loadNative().addon as { useHugePages?(bytes: Uint8Array): void } | undefined;
  for (const { kernels } of nodes) addon?.useHugePages?.(kernels.table.u8);
}
