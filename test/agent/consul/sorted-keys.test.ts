import { expect, test } from 'vitest';
import { SortedKeys } from '../../../src/agent/consul/kv-index.ts';
import { Prng } from '../../../src/core/util/prng.ts';

test('the keys below a prefix are those that a scan finds, in order', () => {
  const [prng, keys, present] = [new Prng(1), new SortedKeys(), new Set<string>()];
  const draw = () => Array.from({ length: prng.below(4) }, () => ['a', '/', '\uffff', '🙂'][prng.below(4)]).join('');
  for (let i = 0; i < 1000; i++) {
    const [key, prefix, isPresent] = [draw(), draw(), prng.below(3) > 0];
    keys.set(key, isPresent);
    present[isPresent ? 'add' : 'delete'](key);
    expect(keys.below(prefix)).toEqual([...present].filter((one) => one.startsWith(prefix)).sort());
  }
});
