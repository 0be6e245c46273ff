import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parseHandler } from '../../src/agent/handlers/handler.ts';
import { environment, HandlerQueue, Handlers, input, USER_EVENTS_MAX } from '../../src/agent/handlers/handlers.ts';
import { toUserEvent } from '../../src/agent/handlers/user-event.ts';
import type { LogLine } from '../../src/agent/log.ts';
import { runScript } from '../../src/cluster/seeds/run-script.ts';
import { bytesOf, textOf } from '../../src/core/util/bytes.ts';
import { suiteFolder } from '../helpers/folders.ts';
import { LONG } from '../helpers/long.ts';
import { joined } from '../helpers/simulations.ts';
import { fakeContext } from './fake-context.ts';

const folder = suiteFolder();

/**
 * A simulated cluster of three, with handlers on n0. `ran()`: the next run of a script, as the log tells it.
 */
function start(...texts: string[]) {
  const sim = joined(3, { seed: 5 });
  const context = fakeContext(sim.cluster('n0'));
  const handlers = new Handlers(context.cluster, context.log, texts.map(parseHandler));
  const lines: LogLine[] = [];
  let wake = (): void => undefined;
  context.log.follow('debug', (line) => {
    if (!line.msg.startsWith('a handler')) return;
    lines.push(line);
    wake();
  });
  const ran = async (): Promise<LogLine> => {
    if (lines.length === 0) await new Promise<void>((resolve) => (wake = resolve));
    return lines.shift() as LogLine;
  };
  return { sim, handlers, log: context.log, ran };
}

describe('the filter of a handler', () => {
  const wants = (text: string): string[] => {
    const handler = parseHandler(text);
    const all = ['member-join', 'member-leave', 'member-failed', 'member-update', 'member-reap', 'user'] as const;
    return all.filter((event) => handler.wants(event, 'deploy'));
  };

  test('is read as Serf reads it', () => {
    expect(wants('run.sh')).toHaveLength(6);
    expect(wants('*=run.sh')).toHaveLength(6);
    expect(wants('member-join,member-leave=run.sh')).toEqual(['member-join', 'member-leave']);
    expect(wants('user=run.sh')).toEqual(['user']);
    expect(wants('user:deploy=run.sh')).toEqual(['user']);
    expect(wants('user:other=run.sh')).toEqual([]);
    expect(parseHandler('user:deploy=A=1 run.sh').script).toBe('A=1 run.sh');
  });

  test('names what is wrong with it, and what to write', () => {
    expect(() => parseHandler('member-joined=run.sh')).toThrow('there is no event "member-joined"');
    expect(() => parseHandler('COLOR=1 run.sh')).toThrow('write "*=COLOR=1 run.sh"');
    expect(() => parseHandler('member-join=')).toThrow('names no script');
  });
});

describe('a script', () => {
  test('gets the members that failed on its standard input, and how this member is called', LONG, async () => {
    const { sim, ran } = start(`member-failed=cat; echo $SERF_EVENT $SERF_SELF_NAME`);
    sim.crash('n1');
    sim.run(60_000);
    expect(await ran()).toMatchObject({
      event: 'member-failed',
      output: expect.stringMatching(/^n1\t[\d.]+\t\t(role=)?\nmember-failed n0$/),
    });
  });

  test('hears when the cluster forgets a member that is long gone', LONG, async () => {
    const { sim, handlers, ran } = start('member-reap=cut -f1');
    sim.crash('n1');
    sim.run(15_000);
    handlers.lookForForgotten();
    sim.run(120_000);
    handlers.lookForForgotten();
    expect(await ran()).toMatchObject({ event: 'member-reap', output: 'n1' });
  });

  test('gets a broadcast as an event with a name and a payload', async () => {
    const { sim, ran } = start('user:deploy=read version; echo "$SERF_USER_EVENT to $version"');
    await sim.cluster('n1').broadcast('restart now');
    await sim.cluster('n1').broadcast('deploy v1.2');
    sim.run(5000);
    expect(await ran()).toMatchObject({ event: 'user', output: 'deploy to v1.2' });
  });

  test('that fails is a warning with its output, and the next event comes all the same', async () => {
    const { handlers, ran } = start('user=echo "no $SERF_USER_EVENT" >&2; exit 3');
    handlers.broadcast(bytesOf('one'));
    expect(await ran()).toMatchObject({ level: 'warn', problem: 'it exited with code 3', output: 'no one' });
    handlers.broadcast(bytesOf('two'));
    expect(await ran()).toMatchObject({ output: 'no two' });
    expect(handlers.metrics()[0]?.samples.map(({ value }) => value)).toEqual([0, 2]);
  });

  test('runs once at a time, and hears afterwards what happened meanwhile, all members in one run', async () => {
    const gate = join(folder, 'gate');
    await runScript(`mkfifo ${gate}`, { timeoutMs: 10_000 });
    // Opening the pipe waits for somebody at its other end.
    const { sim, ran } = start(`user,member-failed=cat; [ $SERF_EVENT != user ] || read _ < ${gate}`);
    await sim.cluster('n1').broadcast('wait');
    sim.run(5000);
    const first = ran();
    sim.crash('n1');
    sim.crash('n2');
    sim.run(120_000);
    await runScript(`echo go > ${gate}`, { timeoutMs: 10_000 });
    expect(await first).toMatchObject({ event: 'user' });
    const { event, output } = await ran();
    expect([event, String(output).split('\n').length]).toEqual(['member-failed', 2]);
  });

  test('is no longer run when the settings name it no more', async () => {
    const { handlers, ran } = start('user=echo old');
    handlers.replace([parseHandler('user=echo new')]);
    handlers.broadcast(bytesOf('x'));
    expect(await ran()).toMatchObject({ output: 'new' });
  });

  test('that still runs when the agent ends is killed at the deadline, with all that it has started', async () => {
    const pipe = join(folder, 'pipe');
    await runScript(`mkfifo ${pipe}`, { timeoutMs: 10_000 });
    const { handlers, ran } = start(`user=(echo started; sleep 1000) > ${pipe} & sleep 1000`);
    handlers.broadcast(bytesOf('x'));
    const reader = createReadStream(pipe);
    await once(reader, 'data');
    // The pipe ends with the last program that writes to it.
    const ended = once(reader, 'end');
    await handlers.close(0);
    await ended;
    expect(await ran()).toMatchObject({ problem: 'it was killed, because the member stops' });
    handlers.broadcast(bytesOf('x'));
    expect(handlers.metrics()[0]?.samples.map(({ value }) => value)).toEqual([0, 1]);
  });
});

describe('running a script', () => {
  test('ends after its time, and keeps the last bytes of what it printed', async () => {
    const endless = await runScript('while :; do echo abc; done', { timeoutMs: 300, outputBytes: 100 });
    expect(endless.problem).toBe('it took longer than 0.3 s and was killed');
    expect(endless.stdout.length).toBe(100);
  });

  test('does not wait for a program that the script has left behind', async () => {
    const { problem, stdout } = await runScript('echo started; sleep 3 &', { timeoutMs: 2500 });
    expect([problem, stdout]).toEqual([undefined, 'started\n']);
  });

  test('that the system refuses is a problem and no exception', async () => {
    const { problem } = await runScript('true', { timeoutMs: 1000, env: { LONG: 'x'.repeat(8 * 1024 * 1024) } });
    expect(problem).toMatch(/^it did not start: .*E2BIG/);
  });

  test('that reads nothing of a long input ends well', async () => {
    expect((await runScript('exit 0', { timeoutMs: 5000, input: 'x'.repeat(1 << 20) })).problem).toBeUndefined();
  });
});

describe('what waits for a slow script', () => {
  const member = (name: string) => ({ name }) as Parameters<HandlerQueue['addMember']>[1];

  test('is the latest event of each member, and user events in their order up to a limit', () => {
    const queue = new HandlerQueue(parseHandler('x'));
    for (let i = 0; i < 1000; i++) queue.addMember(i % 2 ? 'member-join' : 'member-failed', member(`m${i % 10}`));
    expect(queue.waiting).toBe(10);
    const event = toUserEvent(bytesOf('a'));
    const taken = Array.from({ length: USER_EVENTS_MAX + 5 }, () => queue.addUser(event));
    expect(taken.filter((isTaken) => !isTaken)).toHaveLength(5);
    expect(queue.take().map((occasion) => 'members' in occasion && [occasion.event, occasion.members.length])).toEqual([
      ['member-failed', 5],
      ['member-join', 5],
    ]);
    expect(queue.take()).toEqual([{ event: 'user', user: event }]);
  });
});

describe('what members say about themselves', () => {
  test('cannot look like another member, or like another field', () => {
    const sly = { name: 'a\tb\nc', host: '10.0.0.1', tags: { role: 'x\ty' } } as unknown as Parameters<
      HandlerQueue['addMember']
    >[1];
    expect(input({ event: 'member-join', members: [sly] })).toBe('a\\tb\\nc\t10.0.0.1\tx\\ty\trole=x\\ty\n');
  });

  test('names an event only when it is a plain word', () => {
    expect(toUserEvent(bytesOf('deploy'))).toEqual({ name: 'deploy', payload: new Uint8Array(0) });
    expect(toUserEvent(bytesOf('$(rm) x')).name).toBe('');
    expect(toUserEvent(bytesOf('x'.repeat(65))).name).toBe('');
    expect(textOf(toUserEvent(bytesOf('a  b')).payload)).toBe(' b');
  });

  test('reaches scripts in variables without zero bytes', () => {
    const self = { name: 'a\0b', tags: { role: 'web', 'my-zone': '1' } } as unknown as Parameters<
      typeof environment
    >[1];
    expect(environment(self, { event: 'member-join', members: [] })).toEqual({
      SERF_EVENT: 'member-join',
      SERF_SELF_NAME: 'ab',
      SERF_SELF_ROLE: 'web',
      SERF_TAG_ROLE: 'web',
      SERF_TAG_MY_ZONE: '1',
    });
  });
});
