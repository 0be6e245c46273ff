import { expect, test } from 'vitest';
import { nextEvent, startNodes } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { ask } from '../http/client.ts';
import { serve } from './serve.ts';

test(
  'services of another member are listed in the shapes of Consul, and a change wakes who waits for it',
  LONG,
  async () => {
    const [first, second] = await startNodes(['a', 'b'], { zone: 'north' });
    const registry = second.registry();
    const web = await registry.register({ name: 'web', port: 8080, tags: ['v2'], meta: { build: 7 } });
    const server = await serve(first);
    await first.registry().ready('web');

    const names = await ask(server, '/v1/catalog/services');
    expect(JSON.parse(names.text)).toEqual({ web: ['v2'] });
    const { text, headers } = await ask(server, '/v1/health/service/web');
    const [entry] = JSON.parse(text);
    expect(entry.Node).toMatchObject({ Node: 'b', Address: '127.0.0.1', Meta: { zone: 'north' } });
    expect(entry.Service).toMatchObject({ ID: 'b/web:8080', Service: 'web', Port: 8080, Meta: { build: '7' } });
    expect(entry.Checks.map((check: { Status: string }) => check.Status)).toEqual(['passing', 'passing']);

    const changed = ask(server, `/v1/health/service/web?index=${headers['x-consul-index']}`);
    web.set('critical', 'no disk');
    const [broken] = JSON.parse((await changed).text);
    expect(broken.Checks[1].Status).toBe('critical');
    expect(JSON.parse((await ask(server, '/v1/health/service/web?passing')).text)).toEqual([]);
    expect(JSON.parse((await ask(server, '/v1/hearsay/services')).text)).toEqual([
      {
        name: 'web',
        isDown: true,
        instances: 1,
        passing: 0,
        zones: ['north'],
        problems: [expect.objectContaining({ member: 'b', status: 'critical' })],
      },
    ]);

    expect(JSON.parse((await ask(server, '/v1/hearsay/check/b%2Fweb%3A8080')).text)).toEqual({ output: 'no disk' });

    const gone = nextEvent(first, 'dead');
    const empty = ask(server, `/v1/health/service/web?index=${(await changed).headers['x-consul-index']}`);
    await second.stop();
    await gone;
    expect(JSON.parse((await empty).text)).toEqual([]);
  },
);
