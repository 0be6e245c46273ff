import { inspect } from 'node:util';
import { describe, expect, it } from 'vitest';
import { nextEvent, startNode, startNodes } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';
import { recorder } from '../helpers/recorder.ts';

describe('a logger', () => {
  it('the logger hears where and how the cluster started, and that it stopped', async () => {
    const { logger, lines } = recorder();
    const a = await startNode('a', { backend: 'js', label: 'blue', keys: [new Uint8Array(16)], logger });
    const { address } = a.self;
    await a.stop();
    await a.stop();
    const about = lines.filter(({ message }) => message.startsWith('cluster '));
    expect(about).toEqual([
      {
        level: 'info',
        fields: {
          cluster: 'a',
          address,
          backend: 'js',
          reason: 'asked for by option backend',
          packets: 'dgram',
          encrypted: true,
          label: 'blue',
        },
        message: 'cluster started',
      },
      { level: 'info', fields: { cluster: 'a' }, message: 'cluster stopped' },
    ]);
  });

  it('the logger gets joins, leaves and failures as info, and everything else as debug', LONG, async () => {
    const { logger, lines, of } = recorder();
    const a = await startNode('a', { logger, tuning: { suspicionMaxTimeoutMult: 1 } });
    const joined = nextEvent(a, 'join', (member) => member.name === 'c');
    const seeds = [a.self.address];
    const [b, c] = [await startNode('b', { seeds }), await startNode('c', { seeds })];
    await joined;
    const updated = nextEvent(a, 'update');
    await b.setMeta('new');
    await updated;
    const left = nextEvent(a, 'leave');
    await b.leave();
    await left;
    const dead = nextEvent(a, 'dead');
    await c.stop();
    await dead;
    const important = (name: string): string[] => of(name).filter((line) => line.startsWith('info'));
    expect(important('a')).toEqual(['info join']);
    expect(important('b')).toEqual(['info join', 'info leave']);
    expect(important('c')).toEqual(['info join', 'info dead']);
    expect(of('b')).toContain('debug update');
    expect(of('c')).toContain('debug suspect');
    expect(lines.find(({ fields }) => fields['event'] === 'dead')).toEqual({
      level: 'info',
      fields: {
        cluster: 'a',
        event: 'dead',
        member: 'c',
        failure: 'silent',
        address: expect.stringMatching(/^127\.0\.0\.1:\d+$/),
      },
      message: 'member failed',
    });
  });
});

describe.each(['worker', 'inline'] as const)('console.log of a cluster on thread %s', (thread) => {
  it('console.log of a cluster shows its name, its address and the number of members', async () => {
    const [a] = await startNodes(['a', 'b'], { thread, backend: 'js' });
    const members = 'members: { alive: 2, suspect: 0, dead: 0, left: 0 }';
    const about = `name: 'a', address: '${a.self.address}', backend: 'js', ${members}`;
    const oneLine = { breakLength: Number.POSITIVE_INFINITY, compact: 10 };
    expect(inspect(a, oneLine)).toBe(`Cluster { ${about}, state: 'running' }`);
    expect(inspect({ deep: { down: { a } } }, { depth: 2 })).toContain('[Cluster a]');
    await a.stop();
    expect(inspect(a, oneLine)).toBe(`Cluster { ${about}, state: 'stopped' }`);
  });
});
