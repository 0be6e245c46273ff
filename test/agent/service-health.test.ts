// What an operator sees of services, in a simulated cluster.
import { expect, test } from 'vitest';
import { serviceMetrics } from '../../src/agent/metrics/routes.ts';
import { EarlierFailures } from '../../src/agent/services/earlier-failures.ts';
import { ServiceHealth } from '../../src/agent/services/service-health.ts';
import { checkEventKind, latestEvents } from '../../src/agent/view/events.ts';
import { metricsToText } from '../../src/extensions/metrics/metric.ts';
import { LONG } from '../helpers/long.ts';
import { joined } from '../helpers/simulations.ts';

async function start() {
  const sim = joined(4, { seed: 1 });
  const cluster = sim.cluster('n0');
  const health = new ServiceHealth(cluster);
  const checks = [];
  health.track(cluster.registry());
  health.follow(({ member, ownStatus }, before) => checks.push(`${member} ${checkEventKind(ownStatus, before)}`));
  const until = (isDone) => sim.untilAsync(isDone, 20_000);
  const register = async (member) => {
    const registration = await sim.cluster(member).registry().register({ name: 'mail', port: 25 });
    await until(() => health.of('mail')?.instances.some((one) => one.member === member) === true);
    return registration;
  };
  const crash = async (member) => {
    sim.crash(member);
    await until(() => cluster.member(member)?.status === 'dead' && cluster.registry().all('mail').length === 0);
  };
  return { sim, cluster, health, checks, until, register, crash };
}

test('a service is down while its only check fails, and each change of the check is told', async () => {
  const { health, checks, until, register } = await start();
  const mail = await register('n1');
  expect(health.down).toEqual([]);
  mail.set('critical');
  await until(() => health.down.length > 0);
  mail.set('passing');
  await until(() => health.down.length === 0);
  expect(checks).toEqual(['n1 critical', 'n1 passing']);
  await mail.close();
  await until(() => health.all.length === 0);
});

test('the end of a drain is not told as a check that passes', async () => {
  const { cluster, health, checks, until, register } = await start();
  // A read compares the changes at once. The timer that does so otherwise runs in real time.
  const untilTold = (count) => until(() => health.of('mail') !== undefined && checks.length === count);
  await register('n1');
  await cluster.admin.drain('n1');
  await untilTold(1);
  await cluster.admin.drain('n1', { undo: true });
  await untilTold(2);
  expect(checks).toEqual(['n1 draining', 'n1 undrained']);
});

test('a service whose last instance crashed is down until another instance takes its place', async () => {
  const { health, register, crash } = await start();
  await register('n1');
  await crash('n1');
  expect(health.all).toMatchObject([{ name: 'mail', isDown: true, instances: [], lost: [{ member: 'n1' }] }]);
  const metrics = metricsToText(serviceMetrics(health.all));
  expect(metrics).toContain('hearsay_service_up{service_name="mail"} 0\n');
  expect(metrics).toContain('hearsay_service_instances{service_name="mail",status="failed"} 1\n');
  await register('n2');
  expect(health.all).toMatchObject([{ isDown: false, instances: [{ member: 'n2' }], lost: [] }]);
});

test('a service is forgotten when its failed member is pruned', async () => {
  const { cluster, health, until, register, crash } = await start();
  await register('n1');
  await crash('n1');
  expect(health.down).toEqual(['mail']);
  void cluster.admin.prune();
  await until(() => health.all.length === 0);
});

test('an agent that starts after a failure lists its instances as long as the other agents do', async () => {
  const { sim, cluster, health, until, register, crash } = await start();
  await register('n1');
  await crash('n1');
  const timers = [];
  const clock = { after: (_, run) => timers.push(run) };
  await new EarlierFailures(cluster, health, { after() {} }, async () => []).ask();
  const late = new ServiceHealth({ member: () => undefined });
  const earlier = new EarlierFailures(sim.cluster('n2'), late, clock, async () => ['n0', 'n3']);
  for (let round = 1; round <= 2; round++) {
    await sim.untilAsync(earlier.ask(), 20_000);
    expect(late.all).toMatchObject([{ name: 'mail', isDown: true, lost: [{ member: 'n1', port: 25 }] }]);
    expect(timers).toHaveLength(round);
  }
  void cluster.admin.prune();
  await until(() => health.all.length === 0);
  await sim.untilAsync(earlier.ask(), 20_000);
  expect([late.all, timers.length]).toEqual([[], 2]);
});

test(
  'an operator drains the instances of another member, reads its maps, and asks it for a suspicion',
  LONG,
  async () => {
    const { sim, cluster, until, register, crash } = await start();
    const mail = await register('n1');
    const settled = async (promise) => {
      let outcome = null;
      promise.then(
        (value) => (outcome = { value }),
        (error) => (outcome = { value: error.code }),
      );
      await until(() => outcome !== null);
      return outcome.value;
    };
    expect([await settled(cluster.admin.drain('n1', { service: 'web' })), mail.status]).toEqual([0, 'passing']);
    expect([await settled(cluster.admin.drain('n1')), mail.status, mail.problem]).toEqual([
      1,
      'draining',
      'drained by an operator',
    ]);
    mail.set('warning');
    expect([await settled(cluster.admin.drain('n1', { undo: true })), mail.status]).toEqual([1, 'warning']);
    for (const name of ['n2', 'n3']) sim.cluster(name).map('carts');
    expect(await settled(cluster.admin.mapNames(['n1', 'n2']))).toEqual(['carts']);
    await crash('n1');
    expect(await settled(cluster.admin.drain('n1'))).toBe('ERR_TIMEOUT');
    const [{ steps }] = await settled(cluster.admin.suspicions());
    const report = await settled(cluster.admin.suspicionAt(steps.at(-1).by, 'n1'));
    expect([report.outcome, report.longestMs > 0]).toEqual(['failed', true]);
    expect(await settled(cluster.admin.suspicionAt('n2', 'n3'))).toBeUndefined();
  },
);

test('any number of messages pushes no other event out', () => {
  const events = [{ kind: 'critical' }, ...Array.from({ length: 5000 }, (_, i) => ({ kind: 'message', i }))];
  const kept = latestEvents(events, 512);
  expect([kept.length, kept[0], kept.at(-1)]).toEqual([65, events[0], events.at(-1)]);
});
