import { beforeEach, expect, it, vi } from 'vitest';
import type { LogLine } from '../../src/agent/log.ts';
import { AgentLogbook, readableLine } from '../../src/agent/log.ts';

let printed: LogLine[];
let log: AgentLogbook;
beforeEach(() => {
  vi.useFakeTimers();
  printed = [];
  log = new AgentLogbook('info', (line) => printed.push(line));
});

it('prints its level, and keeps the last 512 lines of all levels', () => {
  for (let i = 0; i < 600; i++) log.debug({ i }, 'detail');
  log.warn({}, 'attention');
  expect(printed.map(({ msg }) => msg)).toEqual(['attention']);
  expect(log.recent('debug')).toHaveLength(512);
  expect(log.recent('info')).toHaveLength(1);
});

it('counts what happens to many members in the same second in place of a line for each', () => {
  const logger = log.ofCluster();
  for (let i = 0; i < 1000; i++) logger.info({ cluster: 'a', member: `m${i}` }, 'member joined');
  expect(printed).toHaveLength(20);
  vi.advanceTimersByTime(1000);
  expect(printed).toHaveLength(21);
  expect(printed.at(-1)).toMatchObject({ msg: 'member joined', more: 980 });
  logger.info({ cluster: 'a', member: 'late' }, 'member joined');
  expect(printed).toHaveLength(22);
});

it('shows control characters from the network as what they are, so that a terminal does not obey them', () => {
  log.info({ member: 'a\u001b[2Jb' }, 'member joined');
  log.info({}, 'joined through \u001b[2J');
  for (const line of printed) expect(readableLine(line)).not.toContain('\u001b');
});
