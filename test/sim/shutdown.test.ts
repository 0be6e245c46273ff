import { describe, expect, it } from 'vitest';
import { textOf } from '../../src/util/bytes.ts';
import { joined } from '../helpers/simulations.ts';

async function together() {
  const sim = joined(3, { seed: 1, profile: 'fast' });
  const [leaver, other] = [sim.cluster('n0'), sim.cluster('n1')];
  await leaver.registry().register({ name: 'web', port: 80 });
  await other.registry().ready('web');
  return { sim, leaver, other };
}

describe('cluster.shutdown()', () => {
  it('drains, then closes functions and servers in order, then leaves; a second call waits', async () => {
    const { sim, leaver, other } = await together();
    const steps: string[] = [];
    const note = (step: string): void =>
      void steps.push(`${step}: ${other.registry().instances('web').length} offered, ${other.member('n0')?.status}`);
    const close = [
      {
        close: (done: () => void) =>
          void sim
            .cluster('n2')
            .ping('n1')
            .then(() => note('callback'))
            .then(done),
      },
      { close: async () => note('promise') },
      () => note('function'),
    ];
    await Promise.all([leaver.shutdown({ close }), leaver.shutdown({ close })]);
    expect(steps).toEqual(['callback', 'promise', 'function'].map((step) => `${step}: 0 offered, alive`));
    await sim.untilAsync(() => other.member('n0')?.status === 'left', 2000);
    expect(leaver.isStopped).toBe(true);
  });

  it('hands a singleton over with its state before it closes anything', async () => {
    const { sim, leaver, other } = await together();
    const host = (cluster: typeof leaver) =>
      cluster.singleton('counts', {
        gain: ({ state }) => ({ calls: state?.[0] ?? 0 }),
        answer: (shard) => `${cluster.name} ${++shard.calls}`,
        lose: (shard) => Uint8Array.of(shard.calls),
      });
    const counts = host(leaver);
    expect(textOf(await counts.ask(''))).toBe('n0 1');
    host(other);
    await sim.runAsync(3000);
    expect(textOf(await counts.ask(''))).toBe('n0 2');
    let answer = '';
    await leaver.shutdown({ close: async () => (answer = textOf(await counts.ask(''))) });
    expect(answer).toBe('n1 3');
  });

  it('leaves although one step throws and one hangs, and then rejects with both', async () => {
    const { sim, leaver, other } = await together();
    let hasRun = false;
    const close = [() => Promise.reject(new Error('broken')), { close: () => {} }, () => (hasRun = true)];
    await expect(leaver.shutdown({ close, timeoutMs: 3000 })).rejects.toMatchObject({
      errors: [{ message: 'broken' }, { code: 'ERR_TIMEOUT', message: expect.stringContaining('close[1]') }],
    });
    expect(hasRun).toBe(true);
    await sim.untilAsync(() => other.member('n0')?.status === 'left', 2000);
  });

  it('refuses what it cannot close before it drains anything', async () => {
    const { leaver } = await together();
    await expect(leaver.shutdown({ close: [{} as never] })).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
    expect(leaver.registry().own[0]?.status).toBe('passing');
  });
});
