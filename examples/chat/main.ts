// `make chat`: starts three chat servers, and connects this terminal to one of them.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { Cluster } from 'hearsay';
import { Client } from './client.ts';

// This process is the servers' seed. It hosts no actors.
const cluster = await Cluster.start({ name: 'terminal', bind: '127.0.0.1:0' });
const servers = new Map<string, ChildProcess>();
let started = 0;

async function start(): Promise<void> {
  const name = `chat-${++started}`;
  const child = fork(new URL('./server.ts', import.meta.url), [name, cluster.self.address]);
  servers.set(name, child);
  const url = await new Promise((resolve, reject) =>
    child.once('message', resolve).once('exit', () => reject(new Error(`${name} did not start`))),
  );
  child.once('exit', () => servers.delete(name));
  console.log(`${name} listens on ${url}`);
}

async function stop(name: string, signal: NodeJS.Signals): Promise<void> {
  const child = servers.get(name);
  if (child?.kill(signal)) await once(child, 'exit');
}

cluster.on('dead', ({ name }) => console.log(`${name} failed`));
cluster.on('leave', ({ name }) => console.log(`${name} left`));
await Promise.all([start(), start(), start()]);
const client = new Client();
void client.run(cluster.registry(), '/lobby');

console.log('Type a line, /remind TEXT, /crash or /deploy. Ctrl-D ends the chat.');
for await (const line of createInterface({ input: process.stdin })) {
  if (line === '/crash') {
    await stop(client.server, 'SIGKILL');
    await start();
  } else if (line === '/deploy') {
    for (const name of [...servers.keys()]) {
      await start();
      await stop(name, 'SIGTERM');
    }
    console.log('deployed');
  } else client.say(line);
}
process.exit();
