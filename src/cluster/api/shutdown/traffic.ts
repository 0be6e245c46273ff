import type { Socket } from 'node:net';

/** A client's frame of up to this size is a heartbeat: a pong of WebSocket or of Socket.IO. */
const HEARTBEAT_BYTES = 7;

/** When a socket last received something, and how much had been written to it by then. */
interface Input {
  atMs: number;
  bytesWritten: number;
  isMessage: boolean;
  /** The time of the last message, or else of the handshake. */
  askedMs: number;
}

const inputs = new WeakMap<Socket, Input>();

/** Notes the input of a socket from the moment at which the program reads it itself, as it does after an upgrade. */
export function watchUpgrade(socket: Socket): void {
  socket.on('newListener', onNewListener);
}

function onNewListener(this: Socket, event: string | symbol): void {
  if (event === 'data') watchInput(this.off('newListener', onNewListener));
}

export function watchInput(socket: Socket): void {
  if (inputs.has(socket)) return;
  const atMs = performance.now();
  const input = { atMs, askedMs: atMs, bytesWritten: socket.bytesWritten, isMessage: false };
  inputs.set(socket, input);
  socket.prependListener('data', ({ length }) => {
    // `bytesWritten` walks the whole backlog.
    const bytesWritten = socket.writableLength > 0 ? -1 : socket.bytesWritten;
    if (length <= HEARTBEAT_BYTES && input.isMessage && input.bytesWritten === bytesWritten) return;
    input.atMs = performance.now();
    input.bytesWritten = bytesWritten;
    input.isMessage = length > HEARTBEAT_BYTES;
    if (input.isMessage) input.askedMs = input.atMs;
  });
}

/** Measures the silence of a socket in sweeps, so that the time for which the event loop is blocked does not count. */
export class Traffic {
  silentMs: number;
  readonly #socket: Socket;
  #bytes: number;
  readonly #createdMs = performance.now();

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#bytes = socket.bytesRead + socket.bytesWritten;
    const input = this.#lastInput;
    this.silentMs = input ? performance.now() - input.atMs : 0;
  }

  /** Whether the last traffic is a message of the client, which may await an answer. */
  get isUnanswered(): boolean {
    return this.#lastInput?.isMessage === true;
  }

  /** 0 for a socket that was not watched. */
  get askedAgoMs(): number {
    const input = inputs.get(this.#socket);
    return input ? performance.now() - input.askedMs : 0;
  }

  sweep(ms: number): void {
    const { bytesRead, bytesWritten, writableLength } = this.#socket;
    const bytes = bytesRead + bytesWritten;
    // The socket may have opened just before this sweep.
    const watchedMs = Math.min(ms, performance.now() - this.#createdMs);
    this.silentMs = bytes === this.#bytes && writableLength === 0 ? this.silentMs + watchedMs : 0;
    this.#bytes = bytes;
  }

  /** Undefined when something has been written since. */
  get #lastInput(): Input | undefined {
    const input = inputs.get(this.#socket);
    return input?.bytesWritten === this.#socket.bytesWritten ? input : undefined;
  }
}
