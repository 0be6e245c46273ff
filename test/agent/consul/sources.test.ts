import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { readEntry, writeEntry } from '../../../src/agent/services/kv-store.ts';
import { LocalServices } from '../../../src/agent/services/local-services.ts';
import { ServiceSources } from '../../../src/agent/services/sources.ts';
import { readSettings } from '../../../src/agent/settings/read.ts';
import { Registration } from '../../../src/features/registry/registration.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { suiteFolder } from '../../helpers/folders.ts';
import { fakeContext } from '../fake-context.ts';
import { TestClock } from '../view/stubs.ts';

const folder = suiteFolder();

/** An agent's services, as after a start with these settings. */
async function start(settings: Parameters<ServiceSources['start']>[0] & { dataDir?: string }, clock = new TestClock()) {
  const sim = new Simulation({ seed: 1 });
  sim.addNodes(1);
  const context = fakeContext(sim.cluster('n0'));
  const services = new LocalServices(sim.cluster('n0'), context.log, clock);
  const sources = new ServiceSources({ ...context, services });
  if (settings.dataDir) mkdirSync(settings.dataDir, { recursive: true });
  await sources.start(settings, settings.dataDir);
  const statuses = (): object =>
    Object.fromEntries(services.checks.map(({ running }) => [running.definition.id, running.status]));
  return { kv: context.kv, files: context.files, services, sources, statuses, registry: sim.cluster('n0').registry() };
}

function settingsOf(text: string) {
  const file = join(folder, 'agent.json');
  writeFileSync(file, text);
  return readSettings({ flags: {}, env: {}, files: [file] });
}

describe('the services of an agent', () => {
  test('what programs registered is there after a restart, with the health that it had', async () => {
    const dataDir = join(folder, 'data');
    const settings = { services: undefined, checks: undefined, dataDir };
    const first = await start(settings);
    const check = { TTL: '10s', Name: 'alive', CheckID: 'alive' };
    const { values } = settingsOf(JSON.stringify({ service: { name: 'web', port: 80, check } }));
    await first.services.register((values.services as NonNullable<typeof values.services>)[0] as never, 'program');
    first.services.report('alive', 'warning', 'slow');
    first.services.setMaintenance('web', true, 'new disk');
    writeEntry(await first.kv.open(), 'app/limit', Buffer.from('100'), 7, 1000);
    first.services.close();
    await first.files.close();

    const second = await start(settings);
    expect(second.statuses()).toEqual({ alive: 'warning', '_service_maintenance:web': 'critical' });
    expect(second.registry.all('web')).toMatchObject([{ port: 80, status: 'critical' }]);
    expect(readEntry(await second.kv.open(), 'app/limit')).toMatchObject({
      value: Uint8Array.of(49, 48, 48),
      flags: 7,
    });
    second.services.setMaintenance('web', false, '');
    expect(second.registry.all('web')).toMatchObject([{ status: 'warning' }]);
    second.services.close();
  });

  test('a start announces no service as passing before all its checks are there', async () => {
    const services = [
      { name: 'web', port: 80 },
      { name: 'db', port: 81 },
    ];
    const { values } = settingsOf(
      JSON.stringify({ services, check: { name: 'alive', ttl: '10s', service_id: 'web' } }),
    );
    const sets = vi.spyOn(Registration.prototype, 'set');
    const started = await start({ ...values, dataDir: join(folder, 'first-status') });
    started.services.close();
    const passed = sets.mock.contexts.filter((_, i) => sets.mock.calls[i][0] === 'passing');
    expect(passed.map(({ name }) => name)).toEqual(['db']);
  });

  test('the deadline of a TTL check survives a restart', async () => {
    const settings = { services: undefined, checks: undefined, dataDir: join(folder, 'ttl') };
    const clocks = [0, 8000, 11_000].map((ms) =>
      Object.assign(new TestClock(), {
        wallMs() {
          return 1e12 + ms + this.now();
        },
      }),
    );
    const first = await start(settings, clocks[0]);
    const { values } = settingsOf(JSON.stringify({ check: { name: 'alive', ttl: '10s' } }));
    first.services.registerCheck(values.checks[0], 'program');
    first.services.report('alive', 'passing', '');
    await first.files.close();
    const second = await start(settings, clocks[1]);
    await second.files.close();
    expect([second.statuses(), second.services.checks[0].running.reportedAt]).toEqual([{ alive: 'passing' }, 1e12]);
    const third = await start(settings, clocks[2]);
    await third.files.close();
    expect(third.statuses()).toEqual({ alive: 'critical' });
  });

  test('services of configuration files may have scripts, and follow the files', async () => {
    const { values, problems } = settingsOf(`{
      "services": [
        { "name": "web", "port": 80, "check": { "args": ["true"], "interval": "10s" } },
        { "id": "db", "name": "db", "checks": [{ "ttl": "10s" }, { "id": "x", "ttl": "1m", "status": "passing" }] }
      ],
      "check": { "name": "disk", "ttl": "10s", "status": "passing" }
    }`);
    expect(problems).toEqual([]);
    const { services, sources, registry, statuses } = await start(values);
    expect(Object.keys(statuses())).toEqual(['service:web', 'service:db:1', 'x', 'disk']);
    const next = settingsOf('{ "services": [{ "name": "db" }] }').values;
    await sources.apply(next);
    expect([registry.allNames, statuses()]).toEqual([['db'], {}]);
    expect(registry.instances('db')).toMatchObject([{ status: 'passing' }]);
    services.close();
  });

  test('a wrong service in a file is told with its place and its fault', () => {
    const { problems } = settingsOf('{\n "services": [{ "name": "web", "prot": 80 }]\n}');
    expect(problems).toEqual([expect.stringMatching(/agent\.json:2: services: .*prot: .*did you mean Port/)]);
  });
});
