import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { CheckHost, RunningCheck } from '../../../src/agent/checks/running-check.ts';
import { withOneTimer } from '../../../src/agent/one-timer.ts';
import { type CheckDefinition, readCheck } from '../../../src/agent/services/definition.ts';
import { LONG } from '../../helpers/long.ts';
import { TestClock } from '../view/stubs.ts';

let clock: TestClock;
let host: CheckHost;
/** Called for each result. */
let wake: () => void;
let givenUp: string[];

function start(check: object): RunningCheck {
  const definition = readCheck({ Name: 'c', ...check }, { allowsScripts: true });
  const one = new RunningCheck(definition as CheckDefinition, host);
  onTestFinished(() => one.stop());
  one.start();
  return one;
}

/** Resolves with the next result of any check. */
const nextResult = (): Promise<void> =>
  new Promise((resolve) => {
    wake = resolve;
  });

beforeEach(() => {
  clock = new TestClock();
  givenUp = [];
  wake = () => undefined;
  host = new CheckHost(withOneTimer(clock), {
    statusOf: () => ({ status: 'warning', output: 'as the other one' }),
    changed: () => wake(),
    givenUp: ({ definition }) => givenUp.push(definition.id),
  });
});

describe('a check that asks over HTTP', () => {
  let server: Server;
  let answers: number[];
  let running: RunningCheck;

  beforeEach(async () => {
    answers = [];
    server = createServer((_, response) => response.writeHead(answers.shift() ?? 200).end('how it is'));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  });

  afterEach(() => server.close());

  const url = (): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;

  /** The status after each of these answers. */
  async function statusesAfter(statuses: number[], check: object): Promise<string[]> {
    answers = [...statuses];
    const seen: string[] = [];
    wake = () => seen.push(running.status);
    running = start({ HTTP: url(), Interval: '1s', Timeout: '24h', ...check });
    while (seen.length < statuses.length) await clock.pass(100);
    return seen;
  }

  test('a check passes with 2xx, warns with 429 and fails with everything else, as in Consul', async () => {
    const seen = await statusesAfter([204, 429, 500, 302, 200], { DisableRedirects: true });
    expect(seen).toEqual(['passing', 'warning', 'critical', 'critical', 'passing']);
    expect(running.output).toBe(`HTTP GET ${url()}: 200 OK Output: how it is`);
  });

  test('a check needs as many results in a row as its thresholds say', async () => {
    const seen = await statusesAfter([200, 200, 500, 500, 500, 200, 500, 200, 200], {
      SuccessBeforePassing: 2,
      FailuresBeforeWarning: 2,
      FailuresBeforeCritical: 3,
    });
    expect(seen).toEqual([
      ...['critical', 'passing', 'passing', 'warning', 'critical'],
      ...['critical', 'critical', 'critical', 'passing'],
    ]);
  });

  test('a check whose answer never ends is over after 4 KiB', async () => {
    server.removeAllListeners('request');
    server.on('request', (_, response) => {
      const more = (): void => void response.write('x'.repeat(1000), (error) => error || setImmediate(more));
      more();
    });
    const result = nextResult();
    const one = start({ HTTP: url(), Interval: '1s' });
    await result;
    expect([one.status, one.output.length]).toEqual(['passing', 4096]);
  });
});

describe('a check with a time to live', () => {
  test('a check with a TTL fails when nobody reports in time', async () => {
    const one = start({ TTL: '10s' });
    expect(one.status).toBe('critical');
    one.report('passing', 'fine');
    await clock.pass(9000);
    one.report('passing', 'fine');
    await clock.pass(9900);
    expect(one.status).toBe('passing');
    await clock.pass(200);
    expect([one.status, one.output]).toEqual(['critical', 'nobody reported within 10 s']);
    one.report('warning', 'late');
    expect(one.status).toBe('warning');
  });

  test('a check that nobody has ever reported on says so when its TTL ends', async () => {
    const one = start({ TTL: '10s' });
    await clock.pass(10_100);
    expect(one.output).toBe('nobody reported within 10 s');
  });

  test('a check that stays critical for long enough gives its service up, and one that recovers does not', async () => {
    const one = start({ Name: 'a', TTL: '10s', DeregisterCriticalServiceAfter: '1s' });
    start({ Name: 'b', TTL: '10s', DeregisterCriticalServiceAfter: '90s' });
    await clock.pass(59_000);
    one.report('passing', '');
    await clock.pass(10_000);
    expect(givenUp).toEqual([]);
    await clock.pass(25_000);
    expect(givenUp).toEqual(['b']);
    await clock.pass(40_000);
    expect(givenUp).toEqual(['b', 'a']);
  });

  test('five thousand checks share one timer', LONG, () => {
    for (let i = 0; i < 5000; i++) start({ TTL: `${10 + (i % 50)}s` });
    expect(clock.timers).toBe(1);
  });
});

test('a script passes with code 0, warns with 1, fails with others, and is killed when it prints for ever', async () => {
  const results: unknown[] = [];
  for (const script of ['echo fine', 'echo careful >&2; exit 1', 'exit 2', 'yes']) {
    const result = nextResult();
    const one = start({ Args: ['sh', '-c', script], Interval: '1s', Timeout: '300ms' });
    await result;
    results.push([one.status, one.output.slice(0, 12).trim()]);
    expect(one.output.length).toBeLessThanOrEqual(4096);
  }
  const killed = ['critical', 'it took longe'.slice(0, 12)];
  expect(results).toEqual([['passing', 'fine'], ['warning', 'careful'], ['critical', 'it exited wi'], killed]);
});

test('an alias is what it stands for', async () => {
  const result = nextResult();
  const one = start({ AliasService: 'web' });
  await result;
  expect([one.status, one.output]).toEqual(['warning', 'as the other one']);
});
