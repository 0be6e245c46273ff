// Runs small programs as a reader of the documents would: as a file in its own folder, with `hearsay`
// installed.
import { spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));

/** A folder with this package in node_modules. `end()` stops all programs that run in it, and deletes it. */
export class Folder {
  #path = mkdtempSync(join(tmpdir(), 'hearsay-reader-'));
  #programs = [];

  constructor() {
    mkdirSync(join(this.#path, 'node_modules'));
    symlinkSync(root, join(this.#path, 'node_modules', 'hearsay'), 'junction');
  }

  write(file, text) {
    writeFileSync(resolve(this.#path, file), text);
  }

  /** Starts `node ...args`, as in a separate terminal. */
  node(args, env = {}, execPath = process.execPath) {
    const program = new Program(args, this.#path, env, execPath);
    this.#programs.push(program);
    return program;
  }

  async end() {
    await Promise.all(this.#programs.map((program) => program.stop()));
    rmSync(this.#path, { recursive: true });
  }
}

class Program {
  /** Everything that it has written so far to both outputs, in order. */
  output = '';
  #child;
  #closed;
  #waiting = new Set();

  constructor(args, cwd, env, execPath) {
    // Both outputs share one pipe: two pipes are read in no fixed order.
    this.#child = spawn('/bin/sh', ['-c', 'exec "$@" 2>&1', 'sh', execPath, ...args], {
      cwd,
      env: { ...process.env, XDG_STATE_HOME: cwd, ...env },
    });
    this.#child.stdout.setEncoding('utf8').on('data', (text) => {
      this.output += text;
      for (const look of this.#waiting) look();
    });
    this.#closed = new Promise((resolve) => this.#child.on('close', (code) => resolve(code)));
  }

  /**
   * Resolves when the complete lines of the output match `text`, a string or a RegExp. Rejects with the whole
   * output after the timeout.
   */
  until(text, timeoutMs = 30_000) {
    return new Promise((resolve, reject) => {
      const finish = (settle) => {
        clearTimeout(timer);
        this.#waiting.delete(look);
        settle();
      };
      const look = () => {
        const lines = this.output.slice(0, this.output.lastIndexOf('\n') + 1);
        if (typeof text === 'string' ? lines.includes(text) : text.test(lines)) finish(resolve);
      };
      const timer = setTimeout(
        () => finish(() => reject(new Error(`expected "${text}" within ${timeoutMs} ms, got:\n${this.output}`))),
        timeoutMs,
      );
      this.#waiting.add(look);
      look();
    });
  }

  /** Resolves with the exit code after the program has ended by itself. */
  ended() {
    return this.#closed;
  }

  /** The signal that has ended the program, or null. */
  get endingSignal() {
    return this.#child.signalCode;
  }

  signal(name) {
    this.#child.kill(name);
  }

  /** Ends the program like Ctrl-C. */
  async stop() {
    this.signal('SIGINT');
    await this.#closed;
  }
}

/** freePort() returns one of these, and claims it by listening on the port that is PORTS higher. */
const FIRST_PORT = 20_000;
const PORTS = 6000;

/**
 * A port of 127.0.0.1 that is free for TCP and UDP, and stays so. It lies below the ephemeral range, so no socket
 * gets it by chance, and no other call in any process returns it while this process lives.
 */
export async function freePort() {
  for (;;) {
    const port = FIRST_PORT + Math.floor(Math.random() * PORTS);
    const claim = createServer()
      .listen(port + PORTS, '127.0.0.1')
      .unref();
    if (!(await isListening(claim))) continue;
    const sockets = [createServer().listen(port, '127.0.0.1'), createSocket('udp4').bind(port, '127.0.0.1')];
    const isFree = (await Promise.all(sockets.map(isListening))).every(Boolean);
    await Promise.all(sockets.map((socket) => new Promise((resolve) => socket.close(resolve))));
    if (isFree) return port;
    claim.close();
  }
}

function isListening(socket) {
  return once(socket, 'listening').then(
    () => true,
    () => false,
  );
}
