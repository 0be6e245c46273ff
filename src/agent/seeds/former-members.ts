import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { writeAtomically } from '../../cluster/api/maps/atomic-file.ts';
import { isOwnIp } from '../../cluster/input/advertise.ts';
import type { Source } from '../../cluster/seeds/sources.ts';
import { parseAddressParts, parseIp } from '../../core/util/address.ts';
import type { Cluster, Member } from '../../index.ts';
import type { SavedFile, SavedFiles } from '../system/saved-files.ts';

export const MEMBERS_FILE = 'members.json';
const MEMBERS_FORMAT = 1;
/** Maximum number of members that are remembered. A few suffice, because only one of them has to answer. */
export const REMEMBERED_MAX = 8;

type Entry = readonly [name: string, address: string];

interface LastRun {
  /** The entries of `join` with spaces between them. Without any, it is 'alone' or ''. */
  readonly seeds: string;
  readonly members: readonly Entry[];
}

/** These seeds all mean the cluster of this machine. */
const LOCAL_SEEDS = ['', 'alone', '127.0.0.1', '127.0.0.1:7946'];

/**
 * Remembers some members, so that the agent can rejoin through them at its next start. The other members never try to
 * reconnect to an agent that has left, and try to reconnect to a failed one less and less often. Without this list, a
 * restarted agent with no live seed would therefore start a new cluster.
 */
export class FormerMembers implements Source {
  readonly text = 'the members of the last run';
  readonly #cluster: Cluster;
  /**
   * The settings that select the cluster. If they differ from the saved ones, the agent is meant for another cluster,
   * and the saved members do not apply.
   */
  readonly #seeds: string;
  /** Addresses by name. */
  #remembered = new Map<string, string>();
  /** The members of the last run, which the agent tries to reconnect to until it is in a cluster again. */
  #sought: readonly Entry[] = [];
  #hasAsked = false;
  #hasSameSeeds = false;
  #file: SavedFile | undefined;

  constructor(cluster: Cluster, seeds: string) {
    this.#cluster = cluster;
    this.#seeds = seeds;
  }

  /**
   * Loads the members of the last run from `folder`, and looks for them if the agent `rejoins`. Returns the address of
   * such a member on another machine, if there is any.
   */
  async load(folder: string, files: SavedFiles, rejoins: boolean): Promise<string | undefined> {
    const path = join(folder, MEMBERS_FILE);
    const file = files.add(path, () => {
      const saved = { format: MEMBERS_FORMAT, seeds: this.#seeds, members: [...this.#remembered] };
      return writeAtomically(path, [Buffer.from(JSON.stringify(saved))]);
    });
    const last = await file.load(MEMBERS_FORMAT, parse);
    this.#hasSameSeeds = last?.seeds === this.#seeds;
    if (last && this.#hasSameSeeds && rejoins) this.#sought = last.members;
    this.#file = file;
    return this.#sought.map(([, address]) => address).find(isRemote);
  }

  /** From now on, saves the members of this run to the loaded file. With `savesSeeds`, it saves new seeds even alone. */
  keep(savesSeeds: boolean): void {
    this.#cluster.on('join', (member) => {
      if (this.#remembered.size < REMEMBERED_MAX || this.#remembered.has(member.name)) this.#choose();
    });
    const replace = ({ name }: Member): void => {
      if (this.#remembered.has(name)) this.#choose();
    };
    this.#cluster.on('dead', replace).on('leave', replace);
    if (this.#cluster.members().length > 1 || (savesSeeds && !this.#hasSameSeeds)) this.#choose();
  }

  /**
   * Pings the members of the last run, and returns the addresses that answer under their saved member name. Any other
   * address may belong to another cluster by now, so it is left out.
   */
  async find(): Promise<string[]> {
    // Stop looking for the former members once we know another member, but never on the first attempt. A successful
    // join does not prove that we are back in the cluster: the seed may have restarted too, and know nobody else.
    if (this.#hasAsked && this.#cluster.members().length > 1) this.#sought = [];
    this.#hasAsked = true;
    const absent = this.#sought.filter(([name]) => this.#cluster.member(name)?.status !== 'alive');
    const pings = await Promise.allSettled(absent.map(([name, address]) => this.#cluster.admin.pingAt(name, address)));
    return absent.filter((_, i) => pings[i]?.status === 'fulfilled').map(([, address]) => address);
  }

  /** Forgets the remembered members, because the agent leaves its cluster for good. */
  forget(): void {
    this.#remembered.clear();
    this.#file?.changed();
    this.#file = undefined;
  }

  /**
   * Picks random members to remember, preferring live ones. Failed members are eligible too, because an agent that is
   * cut off sees all members as failed.
   */
  #choose(): void {
    if (!this.#file || this.#cluster.isStopped) return;
    const others = this.#cluster.members({ all: true }).filter(({ isSelf, status }) => !isSelf && status !== 'left');
    const rankOf = ({ status }: Member): number => Number(status === 'dead') + Math.random();
    const ranked = others.map((member) => ({ member, rank: rankOf(member) })).sort((a, b) => a.rank - b.rank);
    this.#remembered = new Map(ranked.slice(0, REMEMBERED_MAX).map(({ member }) => [member.name, member.address]));
    this.#file.changed();
    void this.#file.save();
  }
}

function isRemote(address: string): boolean {
  const ip = parseIp(parseAddressParts(String(address))?.host ?? '');
  return ip !== undefined && !isOwnIp(ip);
}

function parse({ seeds, members }: LastRun): LastRun {
  return { seeds: String(seeds), members: [...new Map(members)].slice(0, REMEMBERED_MAX) };
}

/** Resolves with undefined when the folder has no usable file. load() reports why. */
export function readLastRun(folder: string): Promise<LastRun | undefined> {
  return readFile(join(folder, MEMBERS_FILE), 'utf8')
    .then((text) => parse(JSON.parse(text)))
    .catch(() => undefined);
}

export function sharesSeed(last: LastRun, seeds: readonly string[]): boolean {
  const had = (seed: string): boolean => ` ${last.seeds} `.includes(` ${seed} `);
  const isLocal = seeds.length === 0 || seeds.some((seed) => LOCAL_SEEDS.includes(seed));
  return seeds.some(had) || (isLocal && LOCAL_SEEDS.some(had));
}
