import type { LayerCaller } from '../../features/layers/call.ts';
import type { Member } from '../members/member.ts';

/** The part of a Cluster that its features use. */
export interface ClusterNode extends LayerCaller {
  readonly name: string;
  readonly self: Member;
  member(name: string): Member | undefined;
}
