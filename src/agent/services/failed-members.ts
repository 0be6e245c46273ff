import { isRecord } from '../../cluster/input/checks.ts';
import { formatHostPort } from '../../core/util/address.ts';
import type { Cluster, Member } from '../../index.ts';
import { saidTags } from '../api/member-shape.ts';

/** A failed member, as agents save it and tell each other of it. */
export interface Failure
  extends Pick<Member, 'name' | 'host' | 'port' | 'tags' | 'failure' | 'incarnation' | 'extended' | 'versions'> {
  /** ms since 1970. */
  readonly failedAt: number;
}

/**
 * The member list as an operator sees it. It adds the members that failed before this agent started, which the cluster
 * does not tell a new member of.
 */
export class FailedMembers {
  /** Called when a member has failed, or no longer counts as failed. */
  onChange: (() => void) | undefined;
  readonly #cluster: Pick<Cluster, 'member' | 'members' | 'on'>;
  readonly #failedAt = new Map<string, number>();
  readonly #earlier = new Map<string, Member>();
  #joined: { readonly from: readonly Member[]; readonly all: readonly Member[] } | undefined;

  constructor(cluster: Pick<Cluster, 'member' | 'members' | 'on'>) {
    this.#cluster = cluster;
    cluster.on('dead', ({ name }) => {
      this.#failedAt.set(name, Date.now());
      this.#dropForgotten();
      this.onChange?.();
    });
    cluster.on('join', ({ name }) => this.#remove(name));
    cluster.on('leave', ({ name }) => this.#remove(name));
  }

  /** Like `cluster.members({ all: true })`. It is the same array until something changes. */
  get members(): readonly Member[] {
    const from = this.#cluster.members({ all: true });
    if (this.#earlier.size === 0) return from;
    if (this.#joined?.from !== from) this.#joined = { from, all: [...from, ...this.earlier] };
    return this.#joined.all;
  }

  member(name: string): Member | undefined {
    return this.#cluster.member(name) ?? this.#earlier.get(name);
  }

  /** The members that failed before this agent started. */
  get earlier(): Member[] {
    return [...this.#earlier.values()].filter(({ name }) => !this.#cluster.member(name));
  }

  failedAt(name: string): number | undefined {
    return this.#failedAt.get(name);
  }

  /** All failed members. */
  get all(): Failure[] {
    return [...this.#failedAt].flatMap(([name, failedAt]) => {
      const member = this.member(name);
      if (member?.status !== 'dead') return [];
      const { host, port, failure, incarnation, extended, versions } = member;
      const how = failure && { failure };
      return { name, host, port, tags: saidTags(member), ...how, incarnation, extended, versions, failedAt };
    });
  }

  /** Adds members that failed before this agent started, unless they are known. */
  add(failures: readonly Failure[]): void {
    for (const { name, host, port, tags, failure, incarnation, extended, versions, failedAt } of failures) {
      if (this.member(name)) continue;
      const place = { name, host, port, address: formatHostPort(host, port), tags, meta: new Uint8Array() };
      const state = { status: 'dead', ...(failure && { failure }), stalled: false, isSelf: false } as const;
      this.#earlier.set(name, { ...place, ...state, incarnation, extended, versions });
      this.#failedAt.set(name, failedAt);
      this.#joined = undefined;
      this.onChange?.();
    }
  }

  /** Forgets the earlier failures that `isOver` selects, and returns the names of their members. */
  forget(isOver: (name: string, failedAt: number) => boolean): string[] {
    const names = this.earlier.map(({ name }) => name).filter((name) => isOver(name, this.#failedAt.get(name) ?? 0));
    for (const name of names) this.#remove(name);
    return names;
  }

  #remove(name: string): void {
    if (this.#earlier.delete(name)) this.#joined = undefined;
    if (this.#failedAt.delete(name)) this.onChange?.();
  }

  /** The cluster forgets failed members without an event, the oldest first. */
  #dropForgotten(): void {
    for (const name of this.#failedAt.keys()) {
      if (this.#earlier.has(name)) continue;
      if (this.#cluster.member(name)) return;
      this.#failedAt.delete(name);
    }
  }
}

export function isFailure(value: unknown): value is Failure {
  if (!isRecord(value)) return false;
  const { name, host, port, tags, failure, incarnation, extended, versions, failedAt } = value;
  return (
    isRecord(tags) &&
    Array.isArray(versions) &&
    typeof extended === 'boolean' &&
    [undefined, 'crashed', 'silent'].includes(failure as string | undefined) &&
    [name, host, ...Object.values(tags)].every((text) => typeof text === 'string') &&
    [port, incarnation, failedAt, ...versions].every(Number.isFinite)
  );
}
