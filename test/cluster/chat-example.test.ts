// @module-tag long
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { ROOT, readText } from '../helpers/files.ts';

/** Starts examples/chat as `make chat` does. */
function startChat() {
  const child = spawn(process.execPath, ['--import', './scripts/typescript.mjs', 'examples/chat/main.ts'], {
    cwd: ROOT,
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data));
  // The servers share these pipes, so `close` also waits for them.
  const closed = once(child, 'close');
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(output);
    child.kill();
    await closed;
  });
  return {
    closed,
    input: child.stdin,
    all: (pattern: RegExp): string[] => output.match(pattern) ?? [],
    /** Resolves with the first group of `pattern` once the output has it. */
    async until(pattern: RegExp): Promise<string> {
      while (!pattern.test(output)) {
        const hasEnded = await Promise.race([once(child.stdout, 'data').then(() => false), closed]);
        if (hasEnded) throw new Error(`ended without ${pattern}`);
      }
      return pattern.exec(output)?.[1] ?? '';
    },
  };
}

async function connect(url: string): Promise<{ socket: WebSocket; first: Promise<unknown> }> {
  const socket = new WebSocket(`${url}/lobby`);
  const first = new Promise((resolve) => socket.once('message', (data) => resolve(JSON.parse(String(data)))));
  onTestFinished(() => socket.terminate());
  await once(socket, 'open');
  return { socket, first };
}

test('the chat example goes on after a crash, and keeps its room through a rolling deploy', async () => {
  const chat = startChat();
  const say = async (text: string): Promise<number> => {
    chat.input.write(`${text}\n`);
    return Number(await chat.until(new RegExp(`^#(\\d+) ${text}$`, 'm')));
  };
  const victim = await chat.until(/connected to (\S+)\n/);
  const guests = await Promise.all(chat.all(/ws:\S+/g).map(connect));
  expect(guests).toHaveLength(3);
  expect(await say('hello')).toBe(1);
  for (const { first } of guests) expect(await first).toMatchObject({ number: 1, text: 'hello' });

  for (const { socket } of guests) {
    socket.send('no JSON');
    expect((await once(socket, 'close'))[0]).toBe(1011);
  }

  chat.input.write('/crash\n');
  await chat.until(new RegExp(`${victim} failed`));
  // The room starts anew if the victim was its host.
  const number = await say('after the crash');
  expect([1, 2]).toContain(number);

  chat.input.write('/deploy\n');
  expect(await say('after the deploy')).toBe(number + 1);
  const old = ['chat-1', 'chat-2', 'chat-3', 'chat-4'].filter((name) => name !== victim);
  for (const name of old) await chat.until(new RegExp(`${name} left`));
  expect(chat.all(/(?<=connected to )\S+/g).at(-1)).toMatch(/^chat-[567]$/);
  await say('/remind tea');
  expect(Number(await chat.until(/^#(\d+) reminder: tea$/m))).toBe(number + 3);
  expect(chat.all(/^#\d+ /gm)).toHaveLength(5);

  chat.input.end();
  expect(await chat.closed).toEqual([0, null]);
}, 180_000);

test('the chat example has fewer than 200 lines', () => {
  const text = ['main', 'server', 'client'].map((name) => readText(`examples/chat/${name}.ts`)).join('');
  expect(text.split('\n').length).toBeLessThan(200);
});
