import type { EngineKernels } from '../kernels/contract.ts';
import { TABLE } from '../kernels/layout.ts';
import type { Sample } from './types.ts';

/** How many members these nodes know as alive or suspect. */
export function viewSizes(nodes: readonly { readonly kernels: EngineKernels }[]): Sample['view'] {
  const view = { min: Number.POSITIVE_INFINITY, sum: 0, max: 0, nodes: nodes.length, digests: [] as number[] };
  for (const { kernels } of nodes) {
    const { u32 } = kernels.table;
    const size = (u32[TABLE.aliveCount >>> 2] as number) + (u32[TABLE.suspectCount >>> 2] as number);
    view.min = Math.min(view.min, size);
    view.max = Math.max(view.max, size);
    view.sum += size;
    const digest = u32[TABLE.stateDigest >>> 2] as number;
    if (view.digests.length < 2 && view.digests[0] !== digest) view.digests.push(digest);
  }
  return view;
}

/** True when all these nodes know the same members at the same incarnations. */
export function haveOneDigest(views: readonly Sample['view'][]): boolean {
  return new Set(views.flatMap(({ digests }) => digests)).size <= 1;
}
