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

/** A program that answers checks with its `status`, and with the number of the request. */
async function startProgram() {
  const program = { status: 200, requests: 0 };
  const server = createServer((_, response) => response.writeHead(program.status).end(`#${++program.requests}`));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { program, http: { HTTP: `http://127.0.0.1:${server.address().port}/`, Interval: '4s', Timeout: '24h' } };
}

async function startAgent(dataDir?: string) {
  const cluster = joined(1, { seed: 1 }).cluster('n0');
  const [context, clock] = [fakeContext(cluster), new TestClock()];
  const services = new LocalServices(cluster, context.log, clock);
  const sources = new ServiceSources({ ...context, services }, { dataDir });
  await sources.start({ dataDir });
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
    seen.push(await agent.next());
  }
  expect(seen.slice(1)).toEqual(['passing', 'passing', 'passing', 'passing', 'critical']);
});

test('a program that restarts and registers again is checked at once', async () => {
  const [{ program, http }, agent] = [await startProgram(), await startAgent()];
  program.status = 500;
  await agent.register(http);
  expect(await agent.next()).toBe('critical');
  program.status = 200;
  await agent.register(http);
  expect(await agent.next(0)).toBe('passing');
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

test.each([
  [{ Status: 'passing' }, 'passing'],
  [{}, 'critical'],
])('a repeated registration with %j and no report leaves a TTL check %s', async (said, expected) => {
  const { register, services, clock, status } = await startAgent();
  await register({ TTL: '10s', ...said });
  services.report('service:web', 'passing', '');
  for (let i = 0; i < 4; i++) await clock.pass(3000).then(() => register({ TTL: '10s', ...said }));
  expect(status()).toBe(expected);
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
