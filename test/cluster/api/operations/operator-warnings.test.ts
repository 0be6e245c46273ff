import type { Conflict } from 'hearsay';
import { expect, it } from 'vitest';
import { resolveOptions } from '../../../../src/cluster/input/resolve-options.ts';
import { OperatorWarnings } from '../../../../src/cluster/runtime/operator-warnings.ts';
import { parseAddress } from '../../../../src/core/util/parse-address.ts';
import { nextEvent, startNode, startNodes } from '../../../helpers/clusters.ts';
import { LONG } from '../../../helpers/long.ts';
import { recorder } from '../../../helpers/recorder.ts';

it('a second node with a taken name is refused, and the first node logs that once', LONG, async () => {
  const { logger, until } = recorder();
  const conflicts: Conflict[] = [];
  const a = await startNode('same', { logger });
  a.on('conflict', (conflict) => conflicts.push(conflict));
  const first = nextEvent(a, 'conflict');
  await expect(startNode('same', { seeds: [a.self.address], requireJoin: true })).rejects.toMatchObject({
    code: 'ERR_NAME_CONFLICT',
  });
  expect((await first).member.isSelf).toBe(true);
  expect(await until((line) => line.fields['code'] === 'HEARSAY_NAME_TAKEN')).toMatchObject({ level: 'warn' });
  expect(conflicts).toHaveLength(1);
});

it('packets that cannot be decrypted cause a warning at the node that gets them', LONG, async () => {
  const { logger, until } = recorder();
  const a = await startNode('a', { logger, keys: ['AAECAwQFBgcICQoLDA0ODw=='] });
  const wrong = { keys: ['EBESExQVFhcYGRobHB0eHw=='], seeds: [a.self.address], requireJoin: true };
  await expect(startNode('b', wrong)).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
  expect(await until((line) => line.fields['code'] === 'HEARSAY_KEYS_DIFFER')).toMatchObject({
    level: 'warn',
    fields: { from: '127.0.0.1' },
  });
});

it('a node without encryption refuses a first key, because the key would cut it off', LONG, async () => {
  const [a, b] = await startNodes(['a', 'b']);
  await expect(a.keys.add('AAECAwQFBgcICQoLDA0ODw==')).rejects.toMatchObject({ code: 'ERR_ENCRYPTION_OFF' });
  expect(await a.keys.list()).toEqual([]);
  expect(await b.ping('a')).toBeGreaterThan(0);
});

it.each([
  ['127.0.0.1:7946', []],
  ['10.0.0.1:7946', ['HEARSAY_FAR_MEMBER']],
])('long round trips of a node at %s cause the warnings %j', (self, expected) => {
  const codes: unknown[] = [];
  const sink = { log: (...line: unknown[]) => codes.push(line[3]) };
  const warnings = new OperatorWarnings(sink, resolveOptions({}).settings, parseAddress(self));
  warnings.begin();
  const engine = { distantMember: { name: 'b', roundTripMs: 300 }, rejectedFrom: () => undefined };
  warnings.checkRejected(engine as never, () => 0);
  expect(codes).toEqual(expected);
});
