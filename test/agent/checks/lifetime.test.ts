// What a check keeps when it is registered again, and when the agent restarts.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { readService } from '../../../src/agent/services/definition.ts';
import { LocalServices } from '../../../src/agent/services/local-services.ts';
import { ServiceSources } from '../../../src/agent/services/sources.ts';
import { testFolder } from '../../helpers/folders.ts';
import { joined } from '../../helpers/simulations.ts';
import { fakeContext } from '../fake-context.ts';
import { TestClock } from '../view/stubs.ts';

/** A program that answers checks with its `status`, and with the number of the request. With 0, it hangs. */
async function startProgram() {
  const program = { status: 200, requests: 0, hanging: 0 };
  const server = createServer((_, response) => {
    program.requests++;
    if (program.status !== 0) return void response.writeHead(program.status).end(`#${program.requests}`);
    program.hanging++;
    response.on('close', () => program.hanging--);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { program, http: { HTTP: `http://127.0.0.1:${server.address().port}/`, Interval: '4s', Timeout: '24h' } };
}

async function startAgent(dataDir?: string) {
  const cluster = joined(1, { seed: 1 }).cluster('n0');
  const [context, clock] = [fakeContext(cluster), new TestClock()];
  const services = new LocalServices(cluster, context.log, clock);
  const sources = new ServiceSources({ ...context, services });
  await sources.start({}, dataDir);
  const stop = () => {
    services.close();
    return context.files.close();
  };
  onTestFinished(stop);
  const definitionOf = (Check: object, Name = 'web') =>
    readService({ Name, Port: 80, Check }, { allowsScripts: false });
  const status = (name = 'web') => cluster.registry().all(name)[0]?.status;
  const output = () => services.checksOf('web')[0].output;
  return {
    clock,
    services,
    stop,
    status,
    register: (Check: object, name?: string) => services.register(definitionOf(Check, name), 'program'),
    /** Lets I/O happen, but no time pass, until a condition holds. */
    async until(holds: () => boolean) {
      while (!holds()) await clock.pass(0);
    },
    reload: (Check: object) => sources.apply({ services: [definitionOf(Check)] }),
    /** The status after the next result. With a `stepMs` of 0, it must come without a timer. */
    async next(stepMs = 100) {
      for (const before = output(); output() === before; ) await clock.pass(stepMs);
      return status();
    },
  };
}

test.each([
  ['an unchanged registration', 'register', () => ({})],
  ['a reload', 'reload', () => ({})],
  ['a registration with new notes', 'register', (i: number) => ({ Notes: `${i}` })],
])('%s neither causes a flap nor resets the count of failures', async (_, way, more) => {
  const [{ program, http }, agent] = [await startProgram(), await startAgent()];
  const seen = [];
  for (const [i, status] of [200, 200, 200, 500, 500, 500].entries()) {
    program.status = status;
    await agent[way]({ ...http, FailuresBeforeCritical: 3, ...more(i) });
    if (i > 1) expect(agent.status()).toBe('passing');
    seen.push(await agent.next(0));
  }
  expect(seen.slice(1)).toEqual(['passing', 'passing', 'passing', 'passing', 'critical']);
});

test.each([
  [500, 200, 'passing'],
  [200, 500, 'critical'],
])('a program that answered %i, restarts and registers again is checked at once', async (before, after, expected) => {
  const [{ program, http }, agent] = [await startProgram(), await startAgent()];
  program.status = before;
  await agent.register(http);
  expect(await agent.next(0)).not.toBe(expected);
  program.status = after;
  await agent.register(http);
  expect(await agent.next(0)).toBe(expected);
});

test('a registration probes at once while earlier probes hang, and their results are discarded', async () => {
  const [{ program, http }, agent] = [await startProgram(), await startAgent()];
  program.status = 0;
  for (let i = 1; i <= 5; i++) {
    await agent.register(http);
    await agent.until(() => program.requests === i && program.hanging === Math.min(i, 2));
  }
  program.status = 200;
  await agent.register(http);
  expect(await agent.next(0)).toBe('passing');
  await agent.until(() => program.hanging === 0);
  expect(agent.status()).toBe('passing');
});

test('a hanging server becomes critical although its registration is repeated more often than the timeout', async () => {
  const [{ program, http }, agent] = [await startProgram(), await startAgent()];
  program.status = 0;
  const seen = [];
  for (let i = 1; i <= 10; i++) {
    await agent.register({ ...http, Timeout: '10s', Status: 'passing', FailuresBeforeCritical: 3 });
    await agent.until(() => program.requests >= i);
    await agent.clock.pass(3000);
    seen.push(agent.status());
  }
  await agent.until(() => agent.status() === 'critical');
  expect(seen.slice(0, 9)).toEqual(Array(9).fill('passing'));
});

test('a program that registers again is not deregistered for the time before', async () => {
  const { register, clock, status } = await startAgent();
  const check = { TTL: '10s', DeregisterCriticalServiceAfter: '1m' };
  await register(check);
  await clock.pass(59_000);
  await register(check);
  await clock.pass(59_000);
  expect(status()).toBe('critical');
  await clock.pass(2000);
  expect(status()).toBeUndefined();
});

test.each([{ Status: 'passing' }, {}])('a repeated registration with %j restarts a TTL', async (said) => {
  const { register, services, clock, status } = await startAgent();
  await register({ TTL: '10s', ...said });
  services.report('service:web', 'passing', '');
  for (let i = 0; i < 4; i++) await clock.pass(3000).then(() => register({ TTL: '10s', ...said }));
  expect(status()).toBe('passing');
  await clock.pass(10_000);
  expect(status()).toBe('critical');
});

test('a failure does not lift a critical check to a warning', async () => {
  const [{ program, http }, agent] = [await startProgram(), await startAgent()];
  program.status = 500;
  await agent.register({ ...http, FailuresBeforeWarning: 1, FailuresBeforeCritical: 3 });
  expect(await agent.next()).toBe('critical');
});

test.each([
  [500, 'critical'],
  [200, 'passing'],
])('after a restart, a check is critical until its first result; with %i it is then %s', async (answer, expected) => {
  const [{ program, http }, folder] = [await startProgram(), testFolder()];
  const first = await startAgent(folder);
  await first.register({ AliasService: 'web' }, 'alias');
  await first.register({ ...http, SuccessBeforePassing: 2, FailuresBeforeWarning: 1, FailuresBeforeCritical: 3 });
  expect([await first.next(), await first.next()]).toEqual(['critical', 'passing']);
  while (first.status('alias') !== 'passing') await first.clock.pass(100);
  await first.stop();
  program.status = answer;
  const second = await startAgent(folder);
  expect([second.status(), second.status('alias')]).toEqual(['critical', 'critical']);
  expect(await second.next(0)).toBe(expected);
});

test.each([
  [2, 'passing'],
  [3, 'critical'],
])('after a restart, a healthy check is retried each second; %i failures leave it %s', async (failures, expected) => {
  const [{ program, http }, folder] = [await startProgram(), testFolder()];
  const first = await startAgent(folder);
  await first.register({
    ...http,
    Interval: '24h',
    Status: 'passing',
    SuccessBeforePassing: 2,
    FailuresBeforeCritical: 3,
  });
  await first.next(0);
  await first.stop();
  program.status = 500;
  const second = await startAgent(folder);
  const output = () => second.services.checksOf('web')[0].output;
  for (let i = 1; i <= 3; i++) {
    await second.until(() => output().endsWith(`#${i + 1}`));
    if (i === failures) program.status = 200;
    if (i < 3) expect(second.status()).toBe('critical');
    if (i < 3) await second.clock.pass(1000);
  }
  expect(second.status()).toBe(expected);
  // At the threshold, it is an ordinary critical check, which needs two successes.
  await second.register({ ...http, Interval: '24h', SuccessBeforePassing: 2, FailuresBeforeCritical: 3 });
  expect(await second.next(0)).toBe(expected);
});
