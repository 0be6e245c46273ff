import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Follower, SILENCE_MS, type Source } from '../../../src/agent/dashboard/state/follow.ts';
import { type Health, headline } from '../../../src/agent/dashboard/state/health.ts';
import { Picture } from '../../../src/agent/dashboard/state/picture.ts';
import { formatRoute, parseRoute } from '../../../src/agent/dashboard/state/route.ts';
import type { Change, Snapshot } from '../../../src/agent/view/messages.ts';
import { SyntheticCluster } from './synthetic/cluster.ts';

const START = 1_800_000_000_000;

describe('following an agent', () => {
  /** An agent that gives what the test tells it to. */
  class Agent implements Source {
    number = 0;
    run = 'one';
    readonly seen: string[] = [];
    heard: (change: Change) => void = () => {};
    closed: () => void = () => {};
    opened = 0;
    isDown = false;

    async snapshot(): Promise<Snapshot> {
      if (this.isDown) throw new Error('it is down');
      return { run: this.run, number: this.number } as Snapshot;
    }

    open(heard: (change: Change) => void, closed: () => void): () => void {
      this.opened++;
      this.heard = heard;
      this.closed = closed;
      return () => {};
    }

    say(number: number, run = this.run): void {
      this.number = Math.max(this.number, number);
      this.heard({ run, number, at: 0 });
    }

    follow(): Follower {
      return new Follower(this, {
        snapshot: ({ number }) => this.seen.push(`all ${number}`),
        change: ({ number }) => this.seen.push(`${number}`),
        failed: (reason) => this.seen.push(reason),
      });
    }
  }

  let agent: Agent;
  let follower: Follower;
  beforeEach(async () => {
    vi.useFakeTimers();
    agent = new Agent();
    follower = agent.follow();
    await vi.advanceTimersByTimeAsync(0);
  });
  afterEach(() => follower.end());

  test('a snapshot comes first, then the changes after it', () => {
    agent.say(1);
    agent.say(2);
    expect(agent.seen).toEqual(['all 0', '1', '2']);
  });

  test('changes that the snapshot has already are not applied again', async () => {
    const late = new Agent();
    late.number = 5;
    const other = late.follow();
    late.say(5);
    late.say(6);
    late.number = 5;
    await vi.advanceTimersByTimeAsync(0);
    other.end();
    expect(late.seen).toEqual(['all 5', '6']);
  });

  test('a missing number leads to a new snapshot', async () => {
    agent.say(1);
    agent.say(3);
    expect(agent.seen).toEqual(['all 0', '1']);
    await vi.advanceTimersByTimeAsync(250);
    agent.say(4);
    expect(agent.seen).toEqual(['all 0', '1', 'all 3', '4']);
  });

  test('an agent that was started again is read anew', async () => {
    agent.run = 'two';
    agent.say(1);
    await vi.advanceTimersByTimeAsync(250);
    expect(agent.seen).toEqual(['all 0', 'all 1']);
  });

  test('silence for five seconds opens a new connection', async () => {
    agent.say(1);
    await vi.advanceTimersByTimeAsync(SILENCE_MS - 1);
    expect(agent.opened).toBe(1);
    await vi.advanceTimersByTimeAsync(1 + 250);
    expect(agent.opened).toBe(2);
    expect(agent.seen.at(-1)).toBe('all 1');
  });

  test('an agent that is down is tried again, at most every five seconds', async () => {
    agent.isDown = true;
    agent.closed();
    await vi.advanceTimersByTimeAsync(60_000);
    expect(agent.opened).toBeGreaterThan(10);
    expect(agent.opened).toBeLessThan(17);
    agent.isDown = false;
    await vi.advanceTimersByTimeAsync(5000);
    expect(agent.seen.at(-1)).toBe('all 0');
  });
});

describe('the picture of the cluster', () => {
  test('a snapshot with all changes since says the same as a new snapshot', () => {
    const cluster = new SyntheticCluster(300, START);
    let picture = new Picture(cluster.snapshot(START));
    let now = START;
    for (; now < START + 600_000; now += 500) picture = picture.after(cluster.change(now));
    const fresh = new Picture(cluster.snapshot(now - 500));
    expect(picture.members.states).toEqual(fresh.members.states);
    expect(picture.members.since).toEqual(fresh.members.since);
    expect(picture.members.counts()).toEqual(fresh.members.counts());
    expect(picture.suspicions).toEqual(fresh.suspicions);
    expect(picture.events.slice(-500)).toEqual(fresh.events.slice(-500));
    expect(picture.events.length).toBeLessThanOrEqual(1800);
    expect(picture.lastHour()).toHaveLength(60);
  });

  test('members that join, one after the other, are known by their names, zones and services', () => {
    let { members } = new Picture(new SyntheticCluster(3, START).snapshot(START));
    for (const name of ['late', 'later']) {
      members = members.after({
        run: '',
        number: 1,
        at: START,
        dictionaries: { zones: [`zone of ${name}`] },
        added: {
          name: [name],
          address: ['10.0.0.9:7946'],
          state: 'a',
          since: [START],
          zone: [members.dictionaries.zones.length],
          service: [1],
          version: [0],
          trip: [250],
        },
      });
    }
    expect(members.names.slice(3)).toEqual(['late', 'later']);
    expect(members.zones.slice(3)).toEqual(['zone of late', 'zone of later']);
    expect(members.trips.at(-1)).toBe(2.5);
  });

  test('joins and ends are counted by minutes', () => {
    const cluster = new SyntheticCluster(3, START);
    let picture = new Picture(cluster.snapshot(START));
    picture = picture.after({
      run: '',
      number: 1,
      at: START + 90_000,
      events: [{ at: START + 90_000, kind: 'failed', id: 0 }],
    });
    expect(picture.lastHour().at(-1)).toEqual({ joined: 0, failed: 1, left: 0 });
    picture = picture.after({ run: '', number: 2, at: START + 190_000 });
    expect(picture.lastHour().at(-3)).toEqual({ joined: 0, failed: 1, left: 0 });
  });
});

describe('the headline', () => {
  const counts = { alive: 1000, suspected: 0, failed: 0, left: 0, blocked: 0 };
  const agreement = { at: 0, asked: 64, answered: 64, agree: 64, behind: [] };
  type Given = [Health['counts'], Health['agreement'], number, Partial<Health>?];
  const say = (...[counts, agreement, silentMs, more]: Given): string =>
    headline({ counts, agreement, silentMs, ...more })
      .map(({ text }) => text)
      .join('');

  test.each<[string, ...Given]>([
    ['Healthy, and everybody agrees.', counts, agreement, 0],
    ['Healthy, but not everybody agrees.', counts, { ...agreement, behind: [3] }, 0],
    ['Healthy.', counts, undefined, 0],
    ['Healthy.', counts, { ...agreement, answered: 6, agree: 6 }, 0],
    ['Nobody here reaches rome, oslo. The others agree.', counts, agreement, 0, { lostZones: ['rome', 'oslo'] }],
    ['report has no owner.', counts, agreement, 0, { shardProblems: { count: 1, texts: ['report has no owner'] } }],
    [
      'mail has no passing instance. Shards have 3 problems. 11 of 1,011 members have failed.',
      { ...counts, failed: 11 },
      agreement,
      0,
      { downServices: { count: 1, names: ['mail'] }, shardProblems: { count: 3, texts: [] } },
    ],
    ['Healthy, and everybody agrees.', { ...counts, failed: 10, suspected: 10 }, agreement, 0],
    ['11 of 1,011 members have failed. The others agree.', { ...counts, failed: 11 }, agreement, 0],
    [
      '1 of 3 members has failed. Not all others agree.',
      { ...counts, alive: 2, failed: 1 },
      { ...agreement, behind: [1] },
      0,
    ],
    ['1 of 2 members has failed.', { ...counts, alive: 1, failed: 1 }, undefined, 0],
    ['12 members do not answer. The others agree.', { ...counts, suspected: 12 }, agreement, 0],
    ['web has a failing instance.', counts, agreement, 0, { degradedServices: { count: 1, names: ['web'] } }],
    [
      '11 of 1,011 members have failed. The others agree. a is 95 % full, and there are 2 more problems.',
      { ...counts, failed: 11 },
      agreement,
      0,
      { programProblems: { count: 3, first: [{ kind: 'map', name: 'a', text: 'a is 95 % full' }] } },
    ],
    ['Last heard 12 s ago.', { ...counts, failed: 900 }, agreement, 12_300],
  ])('%s', (text, ...given) => {
    expect(say(...given)).toBe(text);
  });
});

describe('the address of the page', () => {
  test('names the view and what is open in it', () => {
    const route = { view: 'failures', item: 'web/1 ü' } as const;
    expect(parseRoute(formatRoute(route))).toEqual(route);
  });

  test('an unknown view leads to the members', () => {
    expect(parseRoute('#nonsense/x')).toEqual({ view: 'members', item: '' });
    expect(parseRoute('#members/%')).toEqual({ view: 'members', item: '' });
  });
});
