import type { Member } from '../members/member.ts';

/** The part of a Cluster that its features use. */
export interface ClusterNode {
  readonly name: string;
  readonly self: Member;
  member(name: string): Member | undefined;
  callLayer(layer: string, command: string, args?: unknown): Promise<unknown>;
}
