// A chat client that finds a server in the registry, and another one whenever its connection ends.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Registry } from 'hearsay';
import { WebSocket } from 'ws';
import type { Line } from './server.ts';

export class Client {
  /** The member name of the server that was picked last. */
  server = '';
  #socket: WebSocket | undefined;
  readonly #unconfirmed = new Map<string, string>();
  readonly #shown = new Set<string>();

  say(text: string): void {
    const id = randomUUID();
    const message = JSON.stringify({ id, text: text.slice(0, 150) }); // within the server's maxPayload
    this.#unconfirmed.set(id, message);
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(message);
  }

  async run(registry: Registry, room: string): Promise<never> {
    const servers = registry.upstream('chat');
    for (; ; await sleep(100)) {
      await registry.ready('chat');
      const call = servers.pick();
      const socket = new WebSocket(call.url(room));
      this.#socket = socket;
      this.server = call.instance.member;
      // A silent failure closes no connection, but the cluster detects it.
      call.signal.addEventListener('abort', () => socket.terminate());
      socket.on('error', (error) => console.log(`${this.server}: ${error.message}`));
      socket.on('message', (data) => this.#show(JSON.parse(String(data))));
      socket.on('open', () => {
        console.log(`connected to ${this.server}`);
        for (const message of this.#unconfirmed.values()) socket.send(message);
      });
      const code = await new Promise<number>((resolve) => socket.once('close', resolve));
      if (code === 1001) call.ok();
      else call.failed();
    }
  }

  #show({ id, number, text }: Line): void {
    this.#unconfirmed.delete(id);
    if (!this.#shown.has(id)) console.log(`#${number} ${text}`);
    this.#shown.add(id);
  }
}
