import type { Member } from '../members/member.ts';
import type { ClusterNode } from './node.ts';

interface Summarized extends ClusterNode {
  readonly backend: { readonly name: string };
  readonly isStopped: boolean;
  members(options: { readonly all: boolean }): readonly Member[];
}

/** What console.log() shows for a cluster. */
export function summaryOf(cluster: Summarized): object {
  const members: Record<string, number> = { alive: 0, suspect: 0, dead: 0, left: 0 };
  for (const { status } of cluster.members({ all: true })) members[status] = (members[status] ?? 0) + 1;
  const { name, self, backend, isStopped } = cluster;
  return { name, address: self.address, backend: backend.name, members, state: isStopped ? 'stopped' : 'running' };
}
