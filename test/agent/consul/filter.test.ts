import { describe, expect, test } from 'vitest';
import { Filter } from '../../../src/agent/consul/filter.ts';
import { startNode } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { serve } from '../api/serve.ts';
import { ask } from '../http/client.ts';

const entry = {
  Node: { Node: 'a', Meta: { rack: '3' } },
  Service: { ID: 'web-1', Port: 80, Tags: ['v2', 'blue'], Meta: { role: 'db', 'two words': 'yes' } },
  Checks: [{ Status: 'passing' }, { Status: 'critical' }],
};

describe('?filter=', () => {
  test.each([
    ['Service.Tags contains "v2"', true],
    ['Service.Tags not contains "v2"', false],
    ['"v3" in Service.Tags', false],
    ['v3 not in Service.Tags', true],
    ['Service.Meta.role == "db"', true],
    ['Service.Meta.role != db', false],
    ['Service.Meta["two words"] == yes', true],
    ['Service.Meta.missing == ""', false],
    ['Service.Meta.missing != "x"', true],
    ['Service.Meta contains "role"', true],
    ['Service.Port == 80', true],
    ['Service.ID contains web', true],
    ['Service.Tags is empty', false],
    ['Service.Meta is not empty', true],
    ['Checks.Status == "critical"', true],
    ['Checks.Status == warning', false],
    // `and` binds more tightly than `or`, and `not` most.
    ['Service.Port == 80 or Service.Port == 81 and Service.Port == 82', true],
    ['(Service.Port == 80 or Service.Port == 81) and Service.Port == 82', false],
    ['not Service.Port == 81 and Node.Meta.rack == `3`', true],
  ])('%s: %s', (text, isWanted) => {
    const filter = new Filter(text);
    filter.assertFits(entry);
    expect(filter.test(entry)).toBe(isWanted);
  });

  test.each([
    ['', 'expected a field, got the end'],
    ['Service.Port', 'expected ==, !=, contains, in or is empty, got the end'],
    ['Service.Port == 80 80', 'expected and, or, or the end, got 80'],
    ['(Service.Port == 80', 'expected a closing bracket'],
    ['Service.Port = 80', '= 80 cannot be read'],
    ['Service.ID matches "(a+)+"', 'got matches'],
    ['('.repeat(5000), '1000 characters at most'],
  ])('%s is refused: %s', (text, why) => {
    expect(() => new Filter(text)).toThrow(why);
  });

  test('a field that entries do not have is no empty list, but a mistake', () => {
    expect(() => new Filter('Service.Tag == x').assertFits(entry)).toThrow(
      'there is no field Service.Tag. There is ID',
    );
  });
});

test('lists of services, members and checks have only what the filter wants, also while they wait', LONG, async () => {
  const cluster = await startNode('a');
  const server = await serve(cluster);
  for (const [port, role] of [
    [1, 'db'],
    [2, 'web'],
  ] as const)
    await cluster.registry().register({ name: `s${port}`, port, tags: [role], meta: { role } });
  const get = async (path: string, filter: string) => {
    const { status, text } = await ask(server, `${path}?filter=${encodeURIComponent(filter)}`);
    return status === 200 ? JSON.parse(text) : status;
  };
  expect(await get('/v1/health/service/s1', 'Service.Meta.role == "db"')).toHaveLength(1);
  expect(await get('/v1/health/service/s1', 'Service.Meta.role == "web"')).toEqual([]);
  expect(await get('/v1/catalog/services', 'ServiceTags contains web')).toEqual({ s2: ['web'] });
  expect(await get('/v1/catalog/nodes', 'Node == b')).toEqual([]);
  expect(await get('/v1/health/state/any', 'ServiceName == s2')).toMatchObject([{ ServiceName: 's2' }]);
  expect(await get('/v1/agent/services', 'Tags contains v1')).toEqual({});
  expect(await get('/v1/health/service/s1', 'Service.Mata.role == x')).toBe(400);
});
