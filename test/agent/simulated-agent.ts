import { onTestFinished } from 'vitest';
import { serviceRoutes } from '../../src/agent/api/services.ts';
import { consulRoutes } from '../../src/agent/consul/routes.ts';
import { Names } from '../../src/agent/dns/names.ts';
import { DnsResponder } from '../../src/agent/dns/responder.ts';
import { HttpCaller } from '../../src/agent/http/caller.ts';
import { Router } from '../../src/agent/http/dispatcher.ts';
import type { Simulation } from '../../src/lab/sim/index.ts';
import { ask } from './dns/ask.ts';
import { fakeContext } from './fake-context.ts';
import { TestClock } from './view/stubs.ts';

/** The service routes and the DNS of an agent on a simulated member. Blocking queries wait on `clock`. */
export async function simulatedAgent(sim: Simulation, name: string) {
  const context = fakeContext(sim.cluster(name));
  onTestFinished(() => context.services.close());
  const clock = new TestClock();
  const router = new Router([...consulRoutes(context, clock), ...serviceRoutes(context)]);
  await sim.untilAsync(context.catalog.open(), 60_000);
  const names = new Names(context.cluster, context.catalog, { now: () => sim.nowMs });
  const responder = new DnsResponder(names, { domains: ['consul'], ttl: 0, server: '127.0.0.1' });
  const send = async (method: string, line: string, body: object) => {
    const { pathname: path, searchParams: query } = new URL(`http://agent/v1/${line}`);
    const { route, params } = router.find(method, path);
    const request = { method, path, params, query, headers: {}, from: 'socket', caller: new HttpCaller() };
    const answer = await route.handle({ ...request, body: Buffer.from(JSON.stringify(body)) });
    return { index: Number(answer.headers?.['x-consul-index']), json: JSON.parse(String(answer.body ?? 'null')) };
  };
  const get = (line: string) => send('GET', line, {});
  return {
    ...context,
    clock,
    get,
    json: async (line: string) => (await get(line)).json,
    put: (line: string, body = {}) => send('PUT', line, body),
    /** The port and target of each SRV record. */
    dig: (question: string) =>
      ask(responder, question, 'SRV', { isStream: true }).found.map((text) => text.split(' ').slice(-2).join(' ')),
    /** Starts a blocking query. Its `answer` is undefined while it waits. */
    async watch(line: string) {
      const { index } = await get(line);
      const watch = { index, answer: undefined };
      const keep = (answer) => Object.assign(watch, { answer });
      void get(`${line}${line.includes('?') ? '&' : '?'}index=${index}`).then(keep, keep);
      await clock.pass(0);
      return watch;
    },
  };
}
