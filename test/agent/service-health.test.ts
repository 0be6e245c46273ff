// What an operator sees of services, in a simulated cluster.
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { AgentLogbook } from '../../src/agent/log.ts';
import { serviceMetrics } from '../../src/agent/metrics/routes.ts';
import { EarlierFailures } from '../../src/agent/services/earlier-failures.ts';
import { FailedMembers } from '../../src/agent/services/failed-members.ts';
import { ServiceHealth } from '../../src/agent/services/service-health.ts';
import { SavedFiles } from '../../src/agent/system/saved-files.ts';
import { checkEventKind, latestEvents } from '../../src/agent/view/events.ts';
import { metricsToText } from '../../src/extensions/metrics/metric.ts';
import { testFolder } from '../helpers/folders.ts';
import { LONG } from '../helpers/long.ts';
import { joined } from '../helpers/simulations.ts';

function watchersOf(cluster, clock = { after() {} }) {
  const failed = new FailedMembers(cluster);
  const health = new ServiceHealth(failed);
  return { failed, health, earlier: new EarlierFailures(cluster, failed, health, clock) };
}

async function start() {
  const sim = joined(4, { seed: 1 });
  const cluster = sim.cluster('n0');
  const { failed, health, earlier } = watchersOf(cluster);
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
  return { sim, cluster, failed, health, earlier, checks, until, register, crash };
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

/** n0 is an agent that has seen the only instance of `mail` crash with n1, and n3 crash without an instance. */
async function afterCrashes() {
  const first = await start();
  const { sim, earlier, register, crash } = first;
  const folder = testFolder();
  const path = join(folder, 'failures.json');
  const filesOf = () => new SavedFiles(new AgentLogbook('error', () => undefined));
  const files = filesOf();
  await earlier.keepIn(folder, files);
  await earlier.ask();
  await register('n1');
  await files.close();
  expect(existsSync(path)).toBe(false);
  await crash('n1');
  await crash('n3');
  await first.until(() => first.failed.all.length === 2);
  await files.close();
  const timers = [];
  /** Starts another agent, which has n0's file if it `hasFile`. */
  const startLate = async (hasFile, agents) => {
    sim.addNode('late');
    const cluster = sim.cluster('late');
    void cluster.join([sim.cluster('n2').self.address]);
    const late = watchersOf(cluster, { after: (_, run) => timers.push(run) });
    if (hasFile) await late.earlier.keepIn(folder, filesOf());
    late.health.track(cluster.registry());
    await first.until(() => cluster.member('n0') !== undefined);
    const ask = () =>
      sim.untilAsync(
        late.earlier.ask(async () => agents),
        20_000,
      );
    await ask();
    const listed = () => late.failed.members.flatMap(({ name, status }) => (status === 'dead' ? [name] : []));
    return { ...late, ask, listed };
  };
  return { ...first, folder, path, timers, startLate };
}

const MAIL_IS_DOWN = [{ name: 'mail', isDown: true, lost: [{ member: 'n1', port: 25 }] }];

test('an agent that starts after failures lists them as long as the other agents do', async () => {
  const { cluster, health, until, timers, startLate } = await afterCrashes();
  const late = await startLate(false, ['n0', 'n2']);
  await late.ask();
  expect([late.health.all, late.listed(), timers.length]).toMatchObject([MAIL_IS_DOWN, ['n1', 'n3'], 2]);
  expect(late.failed.member('n3')).toMatchObject({ address: cluster.member('n3').address, status: 'dead' });
  void cluster.admin.prune();
  await until(() => health.all.length === 0 && cluster.member('n3').status === 'left');
  await late.ask();
  expect([late.health.all, late.listed(), timers.length]).toEqual([[], [], 2]);
});

test('what is pruned at an agent that started later is pruned for the whole cluster', async () => {
  const { sim, until, startLate } = await afterCrashes();
  const late = await startLate(false, ['n0']);
  await sim.untilAsync(
    late.earlier.prune((name) => name === 'n1'),
    20_000,
  );
  await until(() => sim.cluster('n2').member('n1').status === 'left');
  expect([late.health.all, late.listed()]).toEqual([[], ['n3']]);
});

test('the only agent lists the failures of its last run, until a member is back or a day has passed', async () => {
  const { sim, until, startLate } = await afterCrashes();
  const late = await startLate(true, []);
  expect([late.health.all, late.listed()]).toMatchObject([MAIL_IS_DOWN, ['n1', 'n3']]);
  sim.restart('n3');
  void sim.cluster('n3').join([sim.cluster('n2').self.address]);
  await until(() => late.listed().length === 1);
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 25 * 3600_000);
  await late.ask();
  expect([late.health.all, late.listed()]).toEqual([[], []]);
});

test('a saved failure that was pruned meanwhile is dropped at the first answer', async () => {
  const { cluster, health, until, startLate } = await afterCrashes();
  void cluster.admin.prune({ names: ['n1'] });
  await until(() => health.all.length === 0);
  const late = await startLate(true, ['n0']);
  expect([late.health.all, late.listed()]).toEqual([[], ['n3']]);
});

test.each([
  ['after the save replaces', -1000, 0],
  ['before the save does not replace', 1000, 1],
])('an instance that was registered %s a saved one', async (_, savedAfterMs, lost) => {
  const { sim, health, path, until, register, startLate } = await afterCrashes();
  const instances = health.of('mail').lost;
  await register('n2');
  const savedAt = health.of('mail').instances[0].since + savedAfterMs;
  writeFileSync(path, JSON.stringify({ format: 1, savedAt, instances, members: [] }));
  const late = await startLate(true, []);
  await until(() => sim.cluster('late').registry().all('mail').length === 1 && late.health.down.length === 0);
  expect(late.health.of('mail').lost).toHaveLength(lost);
});

test('a damaged list of failures is set aside', async () => {
  const { folder, path, startLate } = await afterCrashes();
  writeFileSync(path, '{"format":1,"instances":[],"members":[{"name":7}]}');
  expect((await startLate(true, [])).listed()).toEqual([]);
  expect(readdirSync(folder).join()).toContain('failures.json.damaged-');
});

test('an instance that waits for its first check is not told as a check that fails', async () => {
  const { sim, health, checks, until } = await start();
  const mail = await sim
    .cluster('n1')
    .registry()
    .announce({ id: 'mail', name: 'mail', host: '', port: 25, tags: [], meta: {}, weight: 1 }, 'critical');
  await until(() => health.down.length === 1);
  mail.set('passing');
  await until(() => health.down.length === 0);
  expect(checks).toEqual(['n1 passing']);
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
