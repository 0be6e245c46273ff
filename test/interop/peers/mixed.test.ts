import { describe, expect, test } from 'vitest';
import { BASELINE, bench, GO_PEER, until } from '../helpers/harness.ts';
import { GoNode } from './go-peer.ts';
import { names } from './pairs.ts';
import { type Peer, type PeerEvent, sees } from './peer.ts';
import { Standstills } from './standstills.ts';

const nodes = bench();

/** Number of memberlist nodes, and of hearsay nodes. */
const EACH = 15;
/** How long the cluster is watched once it is complete. */
const WATCH_MS = Number(process.env['INTEROP_MIXED_MS'] ?? 120_000);
/** Within this time every member has received an update, by gossip or by push/pull. */
const HEARD_MS = 90_000;

describe.runIf(GO_PEER !== '')('mixed cluster', () => {
  test(
    `${EACH} real members and ${EACH} of ours stay together for ${Math.round(WATCH_MS / 1000)} s without one false suspicion`,
    async () => {
      const members: Peer[] = [];
      for (let i = 0; i < 2 * EACH; i++) {
        const kind = i % 2 === 0 ? 'memberlist' : 'ours';
        // Each joins through the one before it. So nodes of each kind join through the other kind.
        const before = members.at(-1);
        const name = `${kind === 'ours' ? 'h' : 'm'}${Math.floor(i / 2)}`;
        const meta = metaOf(name, -1);
        const seeds = before ? [before.address] : [];
        members.push(await nodes.start(kind, { profile: 'lan', name, meta, seeds }));
      }
      const everybody = members.map((m) => m.name).sort();
      const complete = async (): Promise<boolean> => {
        const views = await Promise.all(members.map(names));
        return views.every((view) => view.length === everybody.length);
      };
      await until('all see all', HEARD_MS, complete);

      // Suspicions while nodes were being started do not count.
      const standstills = new Standstills();
      nodes.cleanup.add(() => standstills.end());
      const accusations: { readonly atMs: number; readonly text: string }[] = [];
      for (const m of members)
        m.events.on((event) => {
          if (isAccusation(event)) accusations.push({ atMs: Date.now(), text: `${m.name}: ${brief(event)}` });
        });
      const countersBefore = await countersOf(members);
      const end = Date.now() + WATCH_MS;
      const heard: Promise<string>[] = [];
      let round = 0;
      while (Date.now() < end) {
        // Nodes of both kinds send updates in turn, and all the others must receive them. Gossip alone may miss a
        // member, very rarely; push/pull every 30 s repairs this.
        const from = members[round % members.length] as Peer;
        const others = members.filter((m) => m !== from);
        heard.push(...others.map((m) => trouble(sees(m, 'update', from.name, HEARD_MS, m.events.mark()))));
        heard.push(trouble(from.setMeta(metaOf(from.name, round))));
        round++;
        await new Promise((resolve) => setTimeout(resolve, Math.min(5000, Math.max(0, end - Date.now()))));
      }
      expect((await Promise.all(heard)).filter((text) => text !== '')).toEqual([]);

      expect(accusations.filter(({ atMs }) => !standstills.explains(atMs))).toEqual([]);
      for (const m of members) {
        expect(await names(m)).toEqual(everybody);
        for (const seen of await m.members()) {
          expect(seen.state).toBe('alive');
          expect(Buffer.from(seen.meta).toString()).toMatch(`I am ${seen.name},`);
        }
      }
      // The Go program counts without times. So its counts say nothing when the machine stood still.
      if (standstills.count === 0) expect(complaintsSince(countersBefore, await countersOf(members))).toEqual([]);
      if (!BASELINE) expect(members.filter((m) => m.kind === 'ours').length).toBe(EACH);
      expect(round).toBeGreaterThan(0);
    },
    WATCH_MS + 2 * HEARD_MS + 30_000,
  );
});

function isAccusation({ type }: PeerEvent): boolean {
  return ['suspect', 'dead', 'leave', 'refuted'].includes(type);
}

function brief(event: PeerEvent): string {
  return JSON.stringify(event, (key, value: unknown) => (key === 'member' ? undefined : value));
}

/**
 * Returns the error of a promise as text, or ''. So no rejection is unhandled before the test waits for it.
 */
function trouble(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => '',
    (error: Error) => error.message,
  );
}

function metaOf(name: string, round: number): Uint8Array {
  return Buffer.from(`I am ${name}, round ${round}`);
}

type Counters = ReadonlyMap<string, Readonly<Record<string, number>>>;

async function countersOf(members: readonly Peer[]): Promise<Counters> {
  const all = new Map<string, Record<string, number>>();
  for (const m of members) if (m instanceof GoNode) all.set(m.name, await m.counters());
  return all;
}

/** The accusations and errors that memberlist has counted since `before`. */
function complaintsSince(before: Counters, now: Counters): string[] {
  return [...now].flatMap(([name, counted]) =>
    Object.entries(counted)
      .filter(([key]) => ['msg.suspect', 'msg.dead'].includes(key) || key.startsWith('log.ERR'))
      .map(([key, count]) => ({ key, more: count - (before.get(name)?.[key] ?? 0) }))
      .filter(({ more }) => more > 0)
      .map(({ key, more }) => `${name}: ${key}, ${more} times`),
  );
}
