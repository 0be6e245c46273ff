import type {
  AgentInfo,
  Change,
  LiveEvent,
  LiveEventKind,
  MemberDetails,
  Snapshot,
  Spread,
  StateLetter,
  Summary,
  Suspicion,
} from '../../../../src/agent/view/messages.ts';
import { Prng } from '../../../../src/core/util/prng.ts';
import { expected, gossip } from './gossip.ts';
import { DICTIONARIES, generateMembers, type Synthetic, toColumns, tripMs } from './members.ts';
import { generateSuspicion, type Story, storyAt } from './suspicions.ts';

const MINUTE = 60_000;

/** Something that will happen. */
interface Plan {
  readonly at: number;
  run(at: number): void;
}

interface News {
  readonly states: Map<number, [number, StateLetter, number]>;
  readonly events: LiveEvent[];
  readonly suspicions: Set<Story>;
}

const noUpdates = (): News => ({ states: new Map(), events: [], suspicions: new Set() });

/**
 * A cluster that only looks like one, for sizes that do not run on one machine and for states that are rare:
 * it says what an agent says to its viewers. The same size gives the same members and the same first hour.
 */
export class SyntheticCluster {
  readonly members: Synthetic[];
  readonly self: Synthetic;
  readonly #prng: Prng;
  readonly #events: LiveEvent[] = [];
  readonly #stories: Story[] = [];
  #plans: Plan[] = [];
  #number = 0;
  #nextNews: number;
  /** What the next change has to tell. */
  #news = noUpdates();
  #rumor: Spread | undefined;
  /** Ids of members that do not agree. */
  behind: number[] = [];

  constructor(size: number, now: number) {
    this.#prng = new Prng(size + 1);
    this.members = generateMembers(size, now);
    this.self = this.members.find(({ name }) => name.startsWith('web-1.eu-west')) as Synthetic;
    this.#nextNews = now + 2000;
    this.#generateHour(now);
    this.#events.sort((a, b) => a.at - b.at);
    this.#collectNews();
  }

  snapshot(now: number): Snapshot {
    const minutes = Array.from({ length: 60 }, () => ({ joined: 0, failed: 0, left: 0 }));
    for (const { at, kind } of this.#events) {
      const minute = minutes[59 - Math.floor((now - at) / MINUTE)];
      if (minute && (kind === 'joined' || kind === 'failed' || kind === 'left')) minute[kind]++;
    }
    return {
      run: `invented-${this.members.length}`,
      number: this.#number,
      at: now,
      agent: this.#agent(now),
      dictionaries: DICTIONARIES,
      members: toColumns(this.members, this.self),
      summary: this.#summary(now),
      events: this.#events.slice(-512),
      suspicions: this.suspicions(now).filter(({ outcome }) => outcome === 'waiting'),
      lastHour: minutes,
    };
  }

  /** Lets time pass until `now` and tells what changed. */
  change(now: number): Change {
    for (const plan of this.#plans.filter(({ at }) => at <= now).sort((a, b) => a.at - b.at)) plan.run(plan.at);
    this.#plans = this.#plans.filter(({ at }) => at > now);
    if (this.members.length > 60 && now >= this.#nextNews) this.#generateNews(now);
    const { states, events, suspicions } = this.#collectNews();
    return {
      run: `invented-${this.members.length}`,
      number: ++this.#number,
      at: now,
      ...(states.size > 0 && { states: [...states.values()] }),
      ...(events.length > 0 && { events }),
      ...(suspicions.size > 0 && { suspicions: [...suspicions].map((story) => storyAt(story, now)) }),
      summary: this.#summary(now),
    };
  }

  /** Nothing has happened. */
  heartbeat(now: number): Change {
    return { run: `invented-${this.members.length}`, number: ++this.#number, at: now };
  }

  suspicions(now: number): Suspicion[] {
    return this.#stories
      .filter(({ startedAt }) => startedAt <= now && now - startedAt < 60 * MINUTE)
      .map((story) => storyAt(story, now))
      .sort((a, b) => b.startedAt - a.startedAt);
  }

  details(name: string, now: number): MemberDetails | undefined {
    const member = this.members.find((one) => one.name === name);
    if (!member) return undefined;
    const suspicion = this.suspicions(now).find(({ id }) => id === member.id);
    return {
      id: member.id,
      name,
      address: member.address,
      state: member.state,
      since: member.since,
      incarnation: 1 + (member.id % 4),
      tags: { service: DICTIONARIES.services[member.service] ?? '', zone: DICTIONARIES.zones[member.zone] ?? '' },
      version: DICTIONARIES.versions[member.version] ?? '',
      tripMs: tripMs(this.self, member),
      services: [],
      ...(suspicion && { suspicion }),
      events: this.#events.filter(({ id }) => id === member.id).slice(-20),
    };
  }

  /** A rumor goes out now; its answers are there after two seconds. */
  sendRumor(now: number): Spread {
    const arrivals = gossip(this.members, this.self, now);
    this.#rumor = {
      news: 'rumor',
      about: this.self.name,
      startedAt: now,
      asked: arrivals.length,
      arrivals,
      expected: expected(this.members.length, this.members.length > 3 ? 45 : 0, 4000),
      isComplete: true,
    };
    return this.spread('rumor', now) as Spread;
  }

  spread(updates: string, now: number): Spread | undefined {
    if (updates === 'rumor')
      return this.#rumor && now - this.#rumor.startedAt < 2000
        ? { ...this.#rumor, arrivals: [], isComplete: false }
        : this.#rumor;
    const story = this.suspicions(now).find(({ outcome }) => outcome === 'failed');
    if (!story) return undefined;
    // Of a large cluster only some are asked.
    const isAsked = (id: number): boolean => this.members.length < 1000 || id % 4 === 0;
    const arrivals = gossip(this.members, this.self, story.startedAt).filter(([id]) => isAsked(id));
    return {
      news: 'failed',
      about: story.name,
      startedAt: story.startedAt,
      asked: arrivals.length,
      arrivals,
      expected: expected(this.members.length, 45, 4000),
      isComplete: true,
    };
  }

  /** A member stops without a word, and is found out. */
  fail(name: string, now: number): void {
    const member = this.members.find((one) => one.name === name);
    if (member?.state === 'a') this.#suspect(member, now, 'failed');
  }

  /** Sets the state of many members at once: what a benchmark needs. */
  flip(ids: readonly number[], state: StateLetter, now: number): void {
    for (const id of ids) this.#set(this.members[id] as Synthetic, state, now);
  }

  #agent(now: number): AgentInfo {
    return {
      self: this.self.id,
      name: this.self.name,
      address: this.self.address,
      version: '0.2.0',
      backend: 'native',
      server: 'node',
      profile: 'lan',
      startedAt: now - 52 * MINUTE,
      newsMs: 2000,
      isReadOnly: false,
    };
  }

  #summary(now: number): Summary {
    const count = (state: StateLetter): number => this.members.filter((member) => member.state === state).length;
    const asked = Math.min(64, this.members.length - 1);
    return {
      alive: count('a') + count('b'),
      suspected: count('s'),
      failed: count('f'),
      left: count('l'),
      blocked: count('b'),
      health: 0,
      ...(asked > 0 && {
        agreement: { at: now, asked, answered: asked, agree: asked - this.behind.length, behind: this.behind },
      }),
    };
  }

  #collectNews(): News {
    const updates = this.#news;
    this.#news = noUpdates();
    return updates;
  }

  #say(at: number, kind: LiveEventKind, { id }: Synthetic, text?: string): void {
    const event = { at: Math.round(at), kind, id, ...(text !== undefined && { text }) };
    this.#events.push(event);
    if (this.#events.length > 4000) this.#events.splice(0, 1000);
    this.#news.events.push(event);
  }

  #set(member: Synthetic, state: StateLetter, at: number): void {
    member.state = state;
    member.since = Math.round(at);
    this.#news.states.set(member.id, [member.id, state, member.since]);
  }

  /** Runs now when its time has passed already. */
  #plan(at: number, now: number, run: (at: number) => void): void {
    if (at <= now) run(at);
    else this.#plans.push({ at, run });
  }

  #suspect(member: Synthetic, at: number, ending: 'answered' | 'failed', now = at): void {
    const others = this.members.filter((one) => one !== member && one.state === 'a');
    const story = generateSuspicion(this.#prng, member, this.self, others, Math.round(at), ending);
    this.#stories.push(story);
    for (const { afterMs } of story.steps) this.#plan(at + afterMs, now, () => this.#news.suspicions.add(story));
    this.#plan(at, now, (moment) => {
      this.#set(member, 's', moment);
      this.#say(moment, 'suspected', member);
    });
    this.#plan(story.endsAt, now, (moment) => {
      this.#set(member, ending === 'failed' ? 'f' : 'a', moment);
      this.#say(moment, ending, member);
    });
  }

  #leave(member: Synthetic, at: number): void {
    this.#set(member, 'l', at);
    this.#say(at, 'left', member);
  }

  #join(member: Synthetic, at: number): void {
    this.#set(member, 'a', at);
    this.#say(at, 'joined', member);
  }

  #block(member: Synthetic, at: number): void {
    this.#set(member, 'b', at);
    this.#say(at, 'blocked', member);
  }

  #someone(): Synthetic {
    for (;;) {
      const member = this.members[this.#prng.below(this.members.length)] as Synthetic;
      if (member.state === 'a' && member !== this.self) return member;
    }
  }

  #generateHour(now: number): void {
    const size = this.members.length;
    const ago = (minutes: number): number => now - minutes * MINUTE;
    if (size <= 60) {
      this.members.forEach((member, i) => {
        this.#join(member, ago(52 - Math.min(i, 10)));
      });
      const [, second, third] = this.members;
      if (!second || !third) return;
      this.#suspect(second, ago(31), 'answered', now);
      this.#leave(third, ago(18));
      this.#join(third, ago(16));
      return;
    }
    // A rack fails.
    const rack = this.members.findIndex(({ name }) => name === (size > 300 ? 'db-40.eu-north' : 'db-4.us-east'));
    for (let i = 0; i < (size > 300 ? 8 : 1); i++)
      this.#suspect(this.members[rack + i] as Synthetic, ago(14) + i * 230, 'failed', now);
    const weak = this.#someone();
    for (let i = 0; i < (size > 300 ? 22 : 9); i++)
      this.#suspect(i % 5 === 0 ? weak : this.#someone(), ago(2 + this.#prng.below(57)), 'answered', now);
    if (size > 300) {
      for (const minutes of [51, 38, 23, 6]) this.#suspect(this.#someone(), ago(minutes), 'failed', now);
      for (const seconds of [4, 2.2, 1.4])
        this.#suspect(this.#someone(), now - 1000 * seconds, seconds > 3 ? 'failed' : 'answered', now);
      for (let i = 0; i < 5; i++) this.#block(this.#someone(), ago(this.#prng.unit() * 9));
    }
    for (let i = 0; i < (size > 300 ? 4 : 2); i++) this.#leave(this.#someone(), ago(this.#prng.unit() * 8));
    for (let i = 0; i < 22; i++) this.#join(this.#someone(), ago(this.#prng.unit() * 15));
    this.#say(ago(3.3), 'message', this.self, 'reload limits');
  }

  /** Something happens every few seconds. */
  #generateNews(now: number): void {
    this.#nextNews = now + (this.members.length > 300 ? 3000 : 12_000) * (0.5 + this.#prng.unit());
    const dice = this.#prng.below(10);
    const member = this.#someone();
    if (dice < 5) this.#suspect(member, now, dice === 0 ? 'failed' : 'answered');
    else if (dice < 8) {
      this.#leave(member, now);
      this.#plan(now + 9000, now, (at) => this.#join(member, at));
    } else {
      this.#block(member, now);
      this.#plan(now + 6000, now, (at) => {
        this.#set(member, 'a', at);
        this.#say(at, 'unblocked', member);
      });
    }
  }
}
