import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { POLL, type Project, type Remote, run } from './project.ts';

/** Calls that each step waits for, before and after its fault. */
const CALLS_PER_STEP = 100;

/** registry.fetch() under load, against processes that are restarted, killed and paused. */
export function describeFetch(project: Project): void {
  describe('registry.fetch', () => {
    let caller: Remote;
    let seed: string;
    let lives = 0;
    const instances: Remote[] = [];
    const all: Remote[] = [];

    /** An instance that prints the body of each POST before it answers. Returns when the caller uses it. */
    async function startInstance(): Promise<void> {
      const name = `web-${lives}`;
      const instance = project.remote(project.nodes[lives++ % 3] as string, { SEED: seed });
      all.push(instance);
      await instance.call(async (state, member) => {
        await state.join(member);
        const { writeSync } = await state.load('node:fs');
        const { text } = await state.load('node:stream/consumers');
        const server = (await state.load('node:http')).createServer(
          async (request: never, response: { end(text: string): void }) => {
            const body = await text(request);
            if (body) writeSync(1, `${body}\n`);
            setTimeout(() => response.end(member), 10);
          },
        );
        await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
        await state.cluster.registry().register({ name: 'web', port: server.address().port });
        process.once('SIGTERM', () => state.cluster.shutdown({ close: server }).then(() => process.exit(0)));
      }, name);
      instances.push(instance);
      await vi.waitUntil(() => caller.call((state, member) => state.answerers.has(member), name), POLL);
    }

    /** Runs a fault under load. Returns the failed calls, and how long calls outlasted a dead declaration. */
    async function during(fault: () => Promise<unknown>): Promise<{ failed: string[]; lateMs: number }> {
      await caller.call((state) => Object.assign(state, { failed: [], lateMs: 0 }).lateMs);
      await fault();
      const until = await caller.call((state, more) => state.calls + more, CALLS_PER_STEP);
      const isOver = () => caller.call((state, calls) => [...state.open.keys()].every((id) => id > calls), until);
      await expect.poll(isOver, POLL).toBe(true);
      const posts = all.flatMap(({ output }) => output.split('\n').filter(Boolean));
      expect(posts.length).toBeGreaterThan(0);
      expect(posts.length - new Set(posts).size).toBe(0);
      return caller.call(({ failed, lateMs }) => ({ failed, lateMs }));
    }

    const untilDead = (count: number) => expect.poll(() => caller.call((state) => state.deaths), POLL).toBe(count);

    beforeAll(async () => {
      caller = project.remote(project.nodes[2] as string);
      seed = await caller.call(async (state) => {
        const address = await state.join('caller');
        const registry = state.cluster.registry();
        Object.assign(state, { calls: 0, deaths: 0, failed: [], lateMs: 0, open: new Map(), answerers: new Set() });
        state.cluster.on('dead', () => {
          state.deaths++;
          for (const id of state.open.keys()) state.open.set(id, performance.now());
        });
        const work = async (method: string) => {
          await registry.ready('web');
          while (!state.isOver) {
            const id = state.calls++;
            state.open.set(id, undefined);
            await registry
              .fetch('http://web.service.hearsay/', { method, body: method === 'POST' ? `${id}` : undefined })
              .then(async (response: Response) => state.answerers.add(await response.text()))
              .catch(() => state.failed.push(method));
            state.lateMs = Math.max(state.lateMs, performance.now() - (state.open.get(id) ?? performance.now()));
            state.open.delete(id);
          }
        };
        for (let i = 0; i < 8; i++) void work(i % 2 ? 'GET' : 'POST');
        return address;
      });
      await Promise.all([startInstance(), startInstance(), startInstance()]);
    });
    afterAll(() => project.stopAll());

    it('a rolling restart of three instances fails no call', async () => {
      const { failed } = await during(async () => {
        for (const old of instances.splice(0)) {
          old.child.kill('SIGTERM');
          expect((await Promise.all([old.exit, startInstance()]))[0]).toBe(0);
        }
      });
      expect(failed).toEqual([]);
    });

    // Its idle connections expire during the next test, which can fail a POST. So it follows the one that allows none.
    it('1,000 calls at once with long paths all succeed', async () => {
      const statuses = await caller.call(async (state) => {
        const calls = Array.from({ length: 1000 }, async (_, i) => {
          const response = await state.cluster.registry().fetch(`http://web.service.hearsay/${'k'.repeat(8000)}${i}`);
          await response.text();
          return response.status;
        });
        return [...new Set(await Promise.all(calls))];
      });
      expect(statuses).toEqual([200]);
    });

    it('kill -9 fails no GET, and no POST is sent twice', async () => {
      const deaths = await caller.call((state) => state.deaths);
      const { failed } = await during(async () => {
        instances.shift()?.child.kill('SIGKILL');
        await untilDead(deaths + 1);
      });
      expect(failed).not.toContain('GET');
    });

    it('SIGSTOP fails no GET, and no call is open 2 s after the instance is declared dead', async () => {
      const deaths = await caller.call((state) => state.deaths);
      const { failed, lateMs } = await during(async () => {
        instances.shift()?.child.kill('SIGSTOP');
        await untilDead(deaths + 1);
      });
      expect(failed).toContain('POST');
      expect(failed).not.toContain('GET');
      expect(lateMs).toBeLessThan(2000);
    });

    it('reaches an HTTPS instance by its own host name, past one whose certificate does not match', async () => {
      await caller.call((state) => (state.isOver = true));
      const [key, cert] = ['key.pem', 'cert.pem'].map((file) => join(project.path, file)) as [string, string];
      const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost'];
      const newKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-keyout', key];
      await run('openssl', ['req', '-x509', ...newKey, ...subject, '-days', '1', '-out', cert]);
      const answers = project.nodes.map((node) =>
        project.remote(node, { NODE_EXTRA_CA_CERTS: cert }).call(async (state) => {
          await state.join('secure');
          const { readFileSync } = await state.load('node:fs');
          const registry = state.cluster.registry();
          for (const host of ['127.0.0.1', 'localhost']) {
            const pair = { key: readFileSync('key.pem'), cert: readFileSync('cert.pem') };
            const server = (await state.load('node:https')).createServer(
              pair,
              (_: never, response: { end(text: string): void }) => response.end(host),
            );
            await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
            await registry.register({
              name: 'vault',
              host,
              port: server.address().port,
              weight: host === 'localhost' ? 1 : 1000,
            });
          }
          return (await registry.fetch('https://vault.service.hearsay/', { method: 'POST' })).text();
        }),
      );
      expect(await Promise.all(answers)).toEqual(['localhost', 'localhost', 'localhost']);
    });

    it('workers of node:cluster that share a port are replaced without a failed POST', async () => {
      const program = project.start(process.execPath, ['shared-port.mjs'], { NODE_NO_WARNINGS: '1' });
      expect([await program.exit, program.output]).toEqual([0, '6 workers answered, 0 calls failed\n']);
    });

    it('retries a refused POST under Jest, which has its own globals', async () => {
      const config = JSON.stringify({ testRegex: 'under-jest.cjs', transform: {}, cache: false, testTimeout: 30_000 });
      const jest = project.start(process.execPath, [project.require.resolve('jest/bin/jest'), '--config', config]);
      expect([await jest.exit, jest.output]).toEqual([0, expect.stringContaining('1 passed')]);
    });
  });
}
