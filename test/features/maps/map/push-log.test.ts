import { expect, it } from 'vitest';
import { PushLog } from '../../../../src/features/maps/replication/push/push-log.ts';
import { PushWindow } from '../../../../src/features/maps/replication/push/push-window.ts';
import { readRumors } from '../../../../src/features/maps/replication/push/rumors.ts';
import { RecordTable } from '../../../../src/features/maps/store/record-table.ts';
import { LONG } from '../../../helpers/long.ts';

it('a receiver that confirms nothing has a bounded queue, and then gets only the latest value', LONG, () => {
  const [table, empty] = [0, 1].map(() => new RecordTable(new Uint32Array(4)));
  const window = new PushWindow();
  const got = { fast: [], slow: [] };
  const confirmations = [];
  let overflows = 0;
  const log = new PushLog(table, {
    overflowed: () => overflows++,
    push: (peer, build, sent) =>
      window.enter(peer, log, (done) => {
        got[peer].push(...readRumors(build(), empty).entries.map(({ sequence }) => sequence));
        const confirm = () => [done(), sent(true)];
        if (peer === 'fast') confirm();
        else confirmations.push(confirm);
      }),
  });
  const [key, value] = [Uint8Array.of(1, 2), Uint8Array.of(0)];
  for (let sequence = 1; sequence <= 150_000; sequence++) {
    log.add(table.put({ key, writer: 'a#1', sequence, timeMs: 1, counter: 0, kind: 0, value }, table.size - 1));
    if (sequence % 1000 === 0) log.release(['slow', 'fast']);
  }
  expect([got.fast.length, got.slow.length, log.dropped, overflows]).toEqual([150, 4, 65_536, 1]);
  for (const confirm of confirmations) confirm();
  expect(got.slow).toEqual([1000, 2000, 3000, 4000, 150_000]);
  expect(log.isBehind('slow')).toBe(false);
});
