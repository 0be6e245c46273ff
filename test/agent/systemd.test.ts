import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { Systemd } from '../../src/agent/system/systemd.ts';
import { loadNative } from '../../src/core/kernels/native.ts';
import { ANY_PORT, Machine } from '../cli/machine.ts';
import { suiteFolder } from '../helpers/folders.ts';
import { LONG } from '../helpers/long.ts';
import { joined } from '../helpers/simulations.ts';
import { fakeContext } from './fake-context.ts';

/** Prints what comes to a socket as systemd binds it, a JSON text for each message. */
const RECEIVER = `
import json, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1].replace('@', '\\0', 1) if sys.argv[1][0] == '@' else sys.argv[1])
print('"bound"', flush=True)
while True: print(json.dumps(s.recv(4096).decode()), flush=True)
`;

const folder = suiteFolder();
const sim = joined(2, { seed: 1 });
const context = fakeContext(sim.cluster('n0'));

/** Only the native module can send such messages, and only on Linux. */
const canNotify = typeof loadNative().addon?.['notify'] === 'function';

test.runIf(canNotify).each([
  ['a file', join(folder, 'notify')],
  ['an abstract name', `@hearsay-test-${process.pid}`],
])('systemd hears over a socket with %s that the agent runs, reloads and stops', async (_, socket) => {
  const python = spawn('python3', ['-c', RECEIVER, socket], { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    const lines = createInterface(python.stdout)[Symbol.asyncIterator]();
    const next = async (): Promise<string> => JSON.parse((await lines.next()).value);
    expect(await next()).toBe('bound');
    const env = { NOTIFY_SOCKET: socket, WATCHDOG_USEC: '40000', WATCHDOG_PID: String(process.pid), HOME: '/' };
    const systemd = new Systemd(context.log, env);
    expect(env).toEqual({ HOME: '/' });
    systemd.ready(context);
    expect([await next(), await next(), await next()]).toEqual(['READY=1', 'WATCHDOG=1', 'STATUS=members: 2']);
    // The next heartbeat comes from the timer.
    expect(await next()).toBe('WATCHDOG=1');
    systemd.stop();
    systemd.reloading();
    systemd.reloaded();
    systemd.stopping();
    const rest: string[] = [];
    while (rest.at(-1) !== 'STOPPING=1') rest.push(await next());
    const updates = rest.filter((message) => message !== 'WATCHDOG=1');
    expect(updates).toEqual([expect.stringMatching(/^RELOADING=1\nMONOTONIC_USEC=\d+$/), 'READY=1', 'STOPPING=1']);
  } finally {
    python.kill();
  }
});

test.runIf(canNotify)(
  'an agent that systemd did not start says nothing, and a socket that is gone is one warning',
  () => {
    const systemd = new Systemd(context.log, {});
    systemd.ready(context);
    systemd.stopping();
    expect(context.log.recent('warn')).toEqual([]);
    const lost = new Systemd(context.log, { NOTIFY_SOCKET: join(folder, 'nobody') });
    lost.ready(context);
    lost.stopping();
    lost.stop();
    expect(context.log.recent('warn').map(({ msg }) => msg)).toEqual(['systemd did not take a message']);
  },
);

test.runIf(canNotify)('systemd hears the start and the end of a reload that fails', LONG, async () => {
  const socket = join(folder, 'reload');
  const python = spawn('python3', ['-c', RECEIVER, socket], { stdio: ['ignore', 'pipe', 'inherit'] });
  const machine = new Machine();
  onTestFinished(() => machine.end().then(() => void python.kill()));
  const lines = createInterface(python.stdout)[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await lines.next()).value).split('\n')[0];
  await next();
  const args = ['agent', '--alone', ...ANY_PORT, '--http', '0', '--config', machine.write('agent.json', '{}')];
  const agent = machine.start(args, { NOTIFY_SOCKET: socket });
  await agent.until(/ is ready/);
  machine.write('agent.json', '{ "tags": 3 }');
  agent.signal('SIGHUP');
  await agent.until('the settings stay as they are');
  agent.signal('SIGTERM');
  const heard = [];
  while (heard.at(-1) !== 'STOPPING=1') heard.push(await next());
  expect(heard).toEqual(['READY=1', 'STATUS=members: 1', 'RELOADING=1', 'READY=1', 'STOPPING=1']);
});
