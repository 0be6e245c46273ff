// A chat server. Each room is an actor, a topic carries new lines to all servers, and clients find the servers
// in the registry. README.md walks through it.
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { Cluster } from 'hearsay';
import { actors } from 'hearsay/actors';
import { type WebSocket, WebSocketServer } from 'ws';

export interface Line {
  readonly room: string;
  readonly id: string;
  readonly number: number;
  readonly text: string;
}

const [name, ...seeds] = process.argv.slice(2);
const cluster = await Cluster.start({ name, bind: '127.0.0.1:0', seeds });

function append(lines: Line[], room: string, id: string, text: string): Line {
  const line = { room, id, number: (lines.at(-1)?.number ?? 0) + 1, text };
  if (lines.push(line) > 100) lines.shift();
  return line;
}

const rooms = actors(cluster, 'rooms', {
  init: () => ({ lines: [] as Line[], reminder: '' }),
  methods: {
    history: ({ lines }) => lines,
    say(room, id: string, text: string): Line {
      // A client repeats a line whose outcome it does not know, so this method is idempotent.
      const known = room.lines.find((line) => line.id === id);
      if (known) return known;
      if (text.startsWith('/remind ')) {
        room.reminder = text.replace('/remind', 'reminder:');
        this.setAlarm(this.now() + 3000);
      }
      return append(room.lines, this.key, id, text);
    },
  },
  // It may run again, and clients show each id once.
  alarm({ lines, reminder }, { at }) {
    return publish(append(lines, this.key, `alarm-${at}`, reminder));
  },
});

const roomOf = new WeakMap<WebSocket, string>();
const server = new WebSocketServer({ host: '127.0.0.1', port: 0, maxPayload: 1024 });

function deliver(line: Line): void {
  for (const socket of server.clients) if (roomOf.get(socket) === line.room) socket.send(JSON.stringify(line));
}
/** Sends each client the history of its room, because this process may have missed lines. */
function onGap(): void {
  for (const socket of server.clients) replay(roomOf.get(socket) as string, socket).catch(() => socket.close(1011));
}
cluster.subscribe('lines', ({ data }) => deliver(JSON.parse(Buffer.from(data).toString())), { onGap });

function publish(line: Line): Promise<void> {
  return cluster.publish('lines', JSON.stringify(line));
}

async function say(room: string, message: string): Promise<void> {
  const { id, text } = JSON.parse(message);
  if (typeof id !== 'string' || typeof text !== 'string') throw new TypeError('expected { id, text }');
  await publish(await rooms.get(room).say(id, text));
}

async function replay(room: string, socket: WebSocket): Promise<void> {
  for (const line of await rooms.get(room).history()) socket.send(JSON.stringify(line));
}

server.on('connection', (socket, { url: room = '/' }) => {
  // After any failure the client reconnects, and repeats what was not confirmed.
  const fail = (): void => socket.close(1011);
  roomOf.set(socket, room);
  socket.on('error', fail).on('message', (message) => say(room, String(message)).catch(fail));
  replay(room, socket).catch(fail);
});
cluster.shutdownOnSignals({ close: server });
await once(server, 'listening');
const { port } = server.address() as AddressInfo;
await Promise.all([rooms.shards.ready(), cluster.subscribed()]);
await cluster.registry().register({ name: 'chat', port });

process.once('disconnect', () => process.exit()); // main.ts has ended
process.send?.(`ws://127.0.0.1:${port}`);
