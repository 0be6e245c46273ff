import { once } from 'node:events';
import http from 'node:http';
import { createRequire } from 'node:module';
import net from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Cluster } from 'hearsay';
import { Folder } from '../../../scripts/helpers/programs.mjs';

export interface Row {
  readonly name: string;
  /** It follows the prelude below. */
  readonly program: string;
  /** What a primary of node:cluster does on SIGTERM. With it, the program runs in a worker. */
  readonly primary?: string;
  observe(scene: Scene): Promise<unknown>;
  readonly expected: unknown;
}

export const host = '127.0.0.1';

/** The ending of a program that has left and exited with 0, and has printed these lines after `ready`. */
export const clean = (...lines) => ({ code: 0, status: 'left', lines });

const prelude = (seed, packages) => `
  import { once } from 'node:events';
  import http from 'node:http';
  import { createRequire } from 'node:module';
  import { setTimeout as sleep } from 'node:timers/promises';
  import { pathToFileURL } from 'node:url';
  import { Cluster } from 'hearsay';
  const { log } = console;
  const load = (name) => import(pathToFileURL(createRequire(${JSON.stringify(join(packages, 'x'))}).resolve(name)));
  const logger = { debug() {}, info() {}, error() {}, warn: (_, line) => log('warning:', line) };
  const start = (name, more) => Cluster.start({ name, bind: '${host}:0', seeds: ['${seed}'], profile: 'lan', logger, ...more });
  const cluster = await start('a');
  const signalled = new Promise((resolve) => setInterval(() => cluster.isReady || resolve(), 5).unref());
  const listen = async (server) => (await once(server.listen(0, '${host}'), 'listening'), log('port', server.address().port), server);
  const pool = {
    async query(ms = 0) {
      await sleep(ms);
      if (pool.isEnded) throw new Error('the pool has ended');
      return 'row';
    },
    end() {
      pool.isEnded = true;
      log('pool ended');
    },
  };`;

/** A row's program, which has the member `a`, beside a member of the test. */
export class Scene {
  readonly #folder = new Folder();
  readonly #ends = [];
  readonly #packages: string;
  witness;
  program;
  port;

  constructor(packages: string) {
    this.#packages = packages;
  }

  async start({ program, primary }: Row, node: string): Promise<void> {
    this.witness = await Cluster.start({ name: 'witness', bind: `${host}:0`, profile: 'lan', thread: 'inline' });
    this.#folder.write('app.mjs', `${prelude(this.witness.self.address, this.#packages)}\n${program}\nlog('ready');`);
    this.#folder.write(
      'primary.mjs',
      `import cluster from 'node:cluster';
      cluster.setupPrimary({ exec: 'app.mjs' });
      const worker = cluster.fork().on('exit', (code) => console.log('worker', code));
      process.on('SIGTERM', () => ${primary});`,
    );
    this.program = this.#folder.node([primary ? 'primary.mjs' : 'app.mjs'], { NODE_EXTRA_CA_CERTS: '' }, node);
    await Promise.race([this.until(/^ready$/m), this.program.ended()]);
    if (!/^ready$/m.test(this.program.output)) throw new Error(this.program.output);
    this.port = Number(/^port (\d+)/m.exec(this.program.output)?.[1]);
  }

  async end(): Promise<void> {
    for (const end of this.#ends) end();
    this.program?.signal('SIGKILL');
    await Promise.all([this.#folder.end(), this.witness?.stop()]);
  }

  require(name: string) {
    return createRequire(join(this.#packages, 'x'))(name);
  }

  until(line: string | RegExp) {
    return this.program.until(line, 100_000);
  }

  /** Sends the signal, if any, and resolves with the exit code, the peer's view and the output after `ready`. */
  async ending(signal: string | null = 'SIGTERM') {
    if (signal) this.program.signal(signal);
    const code = await this.program.ended();
    const status = () => this.witness.member('a')?.status;
    const isGone = () => status() === 'left' || status() === 'dead';
    if (!isGone()) for await (const _ of this.witness.events()) if (isGone()) break;
    const lines = this.program.output.split('ready\n')[1].split('\n');
    return { code, status: status(), lines: lines.filter((line) => line && !/^(\s+at |busy)/.test(line)) };
  }

  /** Calls `run` every 10 ms until the test ends. */
  steadily(run: () => unknown): void {
    const timer = setInterval(run, 10);
    this.#ends.push(() => clearInterval(timer));
  }

  /** Resolves with the response as soon as its head has arrived. */
  request(path = '/', { module = http, ...options } = {}) {
    const request = module.request({ host, port: this.port, path, agent: false, ...options });
    this.#ends.push(() => request.destroy());
    return new Promise((resolve, reject) => request.on('response', resolve).on('error', reject).end());
  }

  /** The body, or the code of the error. */
  body(path = '/', options = {}) {
    return this.request(path, options)
      .then(text)
      .catch(({ code }) => code);
  }

  async connect() {
    const socket = net.connect(this.port, host);
    this.#ends.push(() => socket.destroy());
    await once(socket, 'connect');
    return socket;
  }

  /** `closed` resolves with the messages and the close code. */
  async webSocket(scheme = 'ws', options = {}) {
    const client = new (this.require('ws').WebSocket)(`${scheme}://${host}:${this.port}`, options);
    const got = [];
    client.on('message', (data) => got.push(String(data)));
    await once(client, 'open');
    return Object.assign(client, { closed: once(client, 'close').then(([code]) => [...new Set(got), code]) });
  }

  /** Eight keep-alive clients send requests until a response tells them to stop. `done` has their other results. */
  async busyClients(module = http, options = {}) {
    const agents = Array.from({ length: 8 }, () => new module.Agent({ keepAlive: true, ...options }));
    const beganMs = performance.now();
    const results = new Set(await Promise.all(agents.map((agent) => this.body('/', { module, agent }))));
    const clients = agents.map(async (agent) => {
      let answeredMs = beganMs;
      try {
        for (let isKept = true; isKept; ) {
          const sentMs = performance.now();
          const response = await this.request('/', { module, agent });
          results.add(await text(response));
          isKept = response.headers.connection !== 'close';
          answeredMs = sentMs;
        }
      } catch ({ code }) {
        // On a busy machine, a client can pause for so long that its connection is rightly closed as idle.
        if (performance.now() - answeredMs < 250) results.add(code);
      }
    });
    return { done: Promise.all(clients).then(() => [...results]) };
  }
}
