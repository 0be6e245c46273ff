import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { EnvHttpProxyAgent, getGlobalDispatcher, setGlobalDispatcher } from 'undici';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { type Check, Checker, planCheck } from '../../../src/features/registry/check.ts';
import { TestClock } from '../../agent/view/stubs.ts';

function startChecker(check: Check): { told: boolean[]; checker: Checker; forward: (ms: number) => Promise<void> } {
  const clock = new TestClock();
  const plan = planCheck(check, '127.0.0.1', 80);
  if (typeof plan === 'string') throw new Error(plan);
  const told: boolean[] = [];
  const checker = new Checker(plan, clock, (isPassing) => told.push(isPassing));
  return { told, checker, forward: (ms) => clock.pass(ms) };
}

describe('a check', () => {
  it('a health check that throws fails at once with the reason, and passes when it works again', async () => {
    let problem: Error | undefined = new Error('the queue is full');
    const { told, checker, forward } = startChecker(() => {
      if (problem) throw problem;
    });
    await checker.start();
    expect(told).toEqual([false]);
    expect(checker.problem).toBe('the queue is full');
    problem = undefined;
    await forward(5000);
    expect(told).toEqual([false, true]);
    expect(checker.problem).toBe('');
  });

  it('a health check that hangs fails after its time, its signal aborts, and it runs again', async () => {
    const signals: AbortSignal[] = [];
    const { told, checker, forward } = startChecker({
      run: (signal) => new Promise(() => signals.push(signal)),
      everyMs: 100,
      timeoutMs: 50,
    });
    const first = checker.start();
    await forward(50);
    await first;
    for (let i = 0; i < 10; i++) await forward(100);
    expect(told).toEqual([false]);
    expect(signals.slice(0, 5).map(({ aborted }) => aborted)).toEqual(Array(5).fill(true));
    expect(checker.problem).toBe('no result after 50 ms');
  });

  it('a health check that flaps is reported less and less often', async () => {
    let count = 0;
    const { told, checker, forward } = startChecker(() => {
      if (count++ % 3 === 0) throw new Error('every third time');
    });
    await checker.start();
    for (let i = 0; i < 300; i++) await forward(5000);
    // After the third relapse it must pass four times in a row, which never happens.
    expect(told).toEqual([false, true, false, true, false]);
  });

  it('a health check ends with its checker', async () => {
    let count = 0;
    const { checker, forward } = startChecker(() => count++);
    await checker.start();
    checker.end();
    await forward(60_000);
    expect(count).toBe(1);
  });
});

describe('a check over the network', () => {
  let status = 200;
  const server = createServer((_, response) => response.writeHead(status).end());
  beforeEach(() => new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve)));
  afterEach(() => new Promise((resolve) => server.close(resolve)));

  const run = async (check: Check, port: number): Promise<unknown> => {
    const plan = planCheck(check, '127.0.0.1', port);
    if (typeof plan === 'string') return plan;
    return Promise.resolve(plan.run(new AbortController().signal)).then(
      () => 'passed',
      (error: Error) => error.message,
    );
  };

  it('a network check asks an HTTP path of the instance, or tries its port', async () => {
    const { port } = server.address() as AddressInfo;
    expect(await run({ http: '/healthz' }, port)).toBe('passed');
    expect(await run({ tcp: port }, 1)).toBe('passed');
    expect(await run({ tcp: 1 }, port)).toContain('ECONNREFUSED');
    status = 503;
    expect(await run({ http: '/healthz' }, port)).toBe(`http://127.0.0.1:${port}/healthz answered 503`);
    expect(await run({ http: '/', everyMs: 1 }, port)).toContain('check.everyMs');
  });

  it("an HTTP check bypasses the program's proxy, and reaches a port that fetch() refuses", async () => {
    const before = getGlobalDispatcher();
    setGlobalDispatcher(new EnvHttpProxyAgent({ httpProxy: 'http://127.0.0.1:1', noProxy: 'localhost,.hearsay' }));
    onTestFinished(() => void setGlobalDispatcher(before));
    status = 200;
    expect(await run({ http: '/' }, (server.address() as AddressInfo).port)).toBe('passed');
    // fetch() refuses port 1 as it does 10080, without an attempt to connect.
    expect(await run({ http: 'http://me:secret@127.0.0.1:1/' }, 1)).toMatch(
      /^http:\/\/127.0.0.1:1\/: connect ECONNREFUSED/,
    );
  });

  it('a check with a misspelt field, or with an address that is no URL, is refused with what to write', async () => {
    const typo = { http: '/', every: 5 };
    expect(await run(typo, 80)).toMatch(/check\.every: is not a field of a check, which has .*everyMs/);
    for (const http of ['localhost:8080/healthz', '127.0.0.1:8080/healthz', 'healthz', 'ftp://localhost/'])
      expect(await run({ http }, 80)).toContain("expected a path such as '/healthz' or a URL such as 'http://");
  });
});
