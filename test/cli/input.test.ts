// @module-tag long
// What commands read from pipes, files and the environment, and what they print of the cluster's texts.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CLI, readText, repoPath } from '../helpers/files.ts';
import { Machine } from './machine.ts';

const machine = new Machine();
const sample = (name: string): string => repoPath(`test/agent/input/files/${name}`);
const env = { ...process.env, XDG_RUNTIME_DIR: machine.runtime, XDG_STATE_HOME: machine.runtime };
const run = (...args: string[]) => machine.run(args);
const LONG_NAME = 'köln-checkout-service-5d8f7c9b6d-x7k2p';
const SHELL_NAME = 'web$(touch x) *';
let address = '';

beforeAll(async () => {
  const first = await machine.agent(LONG_NAME, '--http-tokens', sample('tokens-with-comments.txt'));
  address = /dashboard: (\S+)/.exec(first.output)?.[1] ?? '';
  await machine.agent(SHELL_NAME);
});
afterAll(() => machine.end());

const stdoutOf = (...args: string[]): Buffer => execFileSync(process.execPath, [CLI, ...args], { env });

test('kv put - waits for a slow pipe, and kv get returns the same bytes', async () => {
  const value = Buffer.from(Array.from({ length: 60_000 }, (_, i) => i));
  // The warning about the variable comes when the command has connected, just before it reads.
  const put = spawn(process.execPath, [CLI, 'kv', 'put', 'bytes', '-'], { env: { ...env, HEARSAY_SIGN: '1' } });
  await once(put.stderr, 'data');
  put.stdin.end(value);
  expect((await once(put, 'close'))[0]).toBe(0);
  expect(stdoutOf('kv', 'get', 'bytes').equals(value)).toBe(true);
});

test.each(['kv put k', 'map put m k', 'broadcast'])(
  '%s - stops reading an endless input at the limit',
  async (words) => {
    const command = spawn(process.execPath, [CLI, ...words.split(' '), '-'], { env });
    command.stdin.on('error', () => undefined).write(Buffer.alloc(65_537));
    const [message, [code]] = await Promise.all([text(command.stderr), once(command, 'close')]);
    expect([code, message]).toEqual([2, expect.stringContaining('standard input has more than 65536 bytes')]);
  },
);

test('kv get ends one line of text with a line end, unless --raw is given, and adds none to a text file', async () => {
  await run('kv', 'put', 'line', '100');
  await run('kv', 'put', 'file', 'a\r\nb\n');
  const values = [['line'], ['line', '--raw'], ['file']].map((args) => stdoutOf('kv', 'get', ...args).toString());
  expect(values).toEqual(['100\n', '100', 'a\r\nb\n']);
});

test('an agent is found by a name that no socket file can have', async () => {
  expect((await run('health', '--agent', LONG_NAME)).output).toBe('ready\n');
});

test('empty variables are unset, a token may have a line end, and choices may have capitals', async () => {
  const empty = { HEARSAY_CONFIG: '', HEARSAY_HTTP_ADDR: '', HEARSAY_AGENT: '' };
  expect(await machine.run(['config', 'check'], empty)).toEqual({ code: 0, output: 'the settings are valid\n' });
  expect(await machine.run(['health', '--format', 'JSON'], empty)).toMatchObject({
    code: 0,
    output: expect.stringContaining('"ready"'),
  });
  const prune = (token: string) => machine.run(['prune', '--http-addr', address], { HEARSAY_HTTP_TOKEN: token });
  expect((await prune('abcdef0123456789abcdef0123456789\r\n')).code).toBe(0);
  for (const word of ['#', 'token', '0123456789abcdef0123456789abcdef'])
    expect(await prune(word)).toEqual({ code: 1, output: expect.stringContaining('not valid') });
  expect(await prune('two\nlines')).toEqual({ code: 2, output: expect.stringContaining('expected one token') });
  const file = ['--http-token-file', sample('tokens-with-comments.txt')];
  expect((await run('prune', '--http-addr', address, ...file)).code).toBe(0);
});

test('register --file reads what --config reads', async () => {
  expect((await run('register', '--file', sample('service-with-comment.json'))).output).toMatch(/^web is registered/);
  const file = machine.write(
    'two.hcl',
    'service { name = "a" }\nservice { name = "b" connect { native = true } }\nserver = true\n',
  );
  const { output } = await run('register', '--file', file);
  expect(output).toMatch(/two\.hcl:3: server is not a service/);
  expect(output).toMatch(/a is registered.*\nb is registered/);
  expect(await run('register', '--file', sample('two-ways.json'))).toEqual({
    code: 2,
    output: expect.stringContaining('two-ways.json:1: HTTP and TCP'),
  });
});

test("config check and the start give the same outcome, also with Consul's -config-dir", async () => {
  const check = await run('config', 'check', `-config-file=${sample('good-but-refused.json')}`);
  const start = await run('agent', '--alone', '-bind', '127.0.0.1:0', '-config-dir', sample('good-but-refused.json'));
  expect([check.code, start.code, start.output]).toEqual([1, 2, `hearsay: ${check.output}`]);
});

test('control characters of keys do not reach the terminal, and survive in JSON', async () => {
  const key = 'odd/\u001b[2J\n\u009b';
  await run('kv', 'put', key, '1');
  expect((await run('kv', 'list', 'odd/')).output).toBe('odd/\ufffd[2J\ufffd\ufffd\n');
  const { output } = await run('kv', 'list', 'odd/', '--format', 'json');
  expect([JSON.parse(output), /^[\n -~]*$/.test(output)]).toEqual([[key], true]);
});

test('a tag with a comma stays one tag in watch', async () => {
  await run('register', 'tagged', '--tag', 'a,b');
  const watch = machine.start(['watch', 'tagged', '--format', 'json']);
  await watch.until('tags');
  expect(JSON.parse(watch.output).tags).toEqual(['a,b']);
});

test("a member's name that bash completes is one word, and runs nothing", () => {
  const script = `hearsay() { "${process.execPath}" "${CLI}" "$@"; }
    source <(hearsay completion bash)
    for typed in we 'web\\$'; do
      COMP_WORDS=(hearsay rtt "$typed") COMP_CWORD=2 && _hearsay && eval "printf '<%s>' \${COMPREPLY[*]}"
    done`;
  const output = execFileSync('bash', ['-c', script], { env, cwd: machine.runtime }).toString();
  expect([output, existsSync(join(machine.runtime, 'x'))]).toEqual([`<${SHELL_NAME}>`.repeat(2), false]);
});

test('the handler of docs/deploy.md takes a name with a space as one field', () => {
  const [, script = ''] = /```sh\n(#!\/bin\/sh\n.*?)```/s.exec(readText('docs/deploy.md')) ?? [];
  writeFileSync(join(machine.runtime, 'handler.sh'), script);
  const options = { input: 'my laptop\t10.0.0.7\t\track=7\n', env: { ...env, SERF_EVENT: 'member-join' } };
  const output = execFileSync('sh', [join(machine.runtime, 'handler.sh')], options).toString();
  expect(output).toBe('member-join: my laptop at 10.0.0.7\n');
});
