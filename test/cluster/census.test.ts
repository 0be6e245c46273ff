import { expect, it } from 'vitest';
import { oldestOf, zonesOf } from '../../src/cluster/api/operations/zones.ts';
import type { Member } from '../../src/cluster/members/member.ts';
import { encodeTags } from '../../src/core/wire/tags.ts';
import { zoneTags } from '../../src/core/wire/zone.ts';

function listOf(count: number): { readonly all: Member[]; readonly reads: string[] } {
  const reads: string[] = [];
  const all = Array.from({ length: count }, (_, i) => {
    const tags = { ...zoneTags(i % 2 ? 'oslo' : 'rome', 1), role: i < 10 ? 'db' : 'web' };
    const member = {
      name: `n${i}`,
      status: i === 0 ? 'dead' : 'alive',
      startedAt: 1 + i,
      tags,
      meta: encodeTags(tags),
    };
    return new Proxy(member, { get: (target, field) => reads.push(String(field)) && target[field] }) as Member;
  });
  return { all, reads };
}

it('oldest() and zones() read no member while nothing changes, and decode only the changed one', async () => {
  const { all, reads } = listOf(100);
  const ask = async (list: readonly Member[]) => [
    ...[{}, { zone: 'rome' }, { tag: { role: 'web' } }, { zone: 'lima' }].map((how) => oldestOf(list, how)?.name),
    (await zonesOf(list, async () => [])).map(({ name, members }) => `${name} ${members}`).join(),
  ];
  const answers = ['n1', 'n2', 'n10', undefined, 'oslo 50,rome 49'];
  expect(await ask(all)).toEqual(answers);
  reads.length = 0;
  expect(await ask(all)).toEqual(answers);
  expect(reads).toEqual(['name', 'name', 'name']);
  expect(await ask(all.with(1, { ...(all[1] as Member), startedAt: 500 }))).toEqual(['n2', ...answers.slice(1)]);
  expect(reads.filter((field) => field === 'meta')).toHaveLength(1);
});
