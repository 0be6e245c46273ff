import { shownSeed } from '../../cluster/seeds/prefixes.ts';
import { parseSource } from '../../cluster/seeds/sources.ts';
import { formatHostPort } from '../../core/util/address.ts';
import { AgentClient } from '../client.ts';
import type { Settings } from '../settings/table.ts';
import { findAgents } from '../system/places.ts';

/** The members through which the agent joins at its start. */
export interface FirstMembers {
  /** The seeds that are addresses or host names. MemberFinder handles the other kinds of seeds. */
  readonly seeds: readonly string[];
  /** A description of the seeds, for the log. */
  readonly through: string;
}

/**
 * Returns the seeds from `join`. If neither `join` nor `alone` is set, it uses the oldest running agent on this
 * machine, so that two local agents find each other without settings.
 */
export async function findFirstMembers({ join, alone }: Settings): Promise<FirstMembers> {
  if (join) return { seeds: join.filter((way) => !parseSource(way)), through: join.map(shownSeed).join(', ') };
  const [first] = alone ? [] : await findAgents();
  if (!first) return { seeds: [], through: '' };
  const { Config, Member } = await AgentClient.ofSocket(first.socket).json<{
    readonly Config: { readonly NodeName: string };
    readonly Member: { readonly Addr: string; readonly Port: number };
  }>('GET', '/v1/agent/self');
  const through = `${Config.NodeName}, the first agent of this machine`;
  return { seeds: [formatHostPort(Member.Addr, Member.Port)], through };
}

/** Returns the addresses that the other kinds of seeds give now. A lookup that fails gives none. */
export async function lookUpSeeds(join: readonly string[]): Promise<string[]> {
  const sources = join.flatMap((way) => parseSource(way) ?? []);
  return (await Promise.all(sources.map((source) => source.find().catch(() => [])))).flat();
}
