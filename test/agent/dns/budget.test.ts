import { expect, test } from 'vitest';
import { DNS_LIMITS } from '../../../src/agent/dns/limits.ts';
import { DnsBudget } from '../../../src/agent/dns/server.ts';

test('this machine gets answers of any size, as often as it asks', () => {
  const budget = new DnsBudget('192.0.2.1');
  for (const host of ['127.0.0.1', '::1', '::ffff:127.0.0.1', '192.0.2.1']) {
    budget.spend(host, 10 * DNS_LIMITS.bytesPerSecond);
    expect(budget.bytesAllowed(host, 0)).toBe(65_507);
  }
});

test('another machine gets answers of 8 KiB, and no more than its bytes in a second', () => {
  const budget = new DnsBudget('192.0.2.1');
  const sizes: number[] = [];
  for (let room = budget.bytesAllowed('192.0.2.7', 0); room > 0; room = budget.bytesAllowed('192.0.2.7', 999)) {
    sizes.push(room);
    budget.spend('192.0.2.7', room);
  }
  expect(sizes).toEqual(Array(DNS_LIMITS.bytesPerSecond / 8192).fill(8192));
  expect([budget.bytesAllowed('192.0.2.8', 999), budget.bytesAllowed('192.0.2.7', 1000)]).toEqual([8192, 8192]);
});
