import { Server } from 'node:net';

/**
 * Stops a server from accepting connections, but holds back its 'close' event, and with it the callback of its close(),
 * until release(). Programs and frameworks end their pools on these.
 */
export class HeldClose {
  readonly #server: Server;
  #isHeld = true;
  #wasClosed = false;

  /** `onDrained` is called when the last connection has ended. */
  constructor(server: Server & { closeIdleConnections?(): void }, onDrained: () => void) {
    this.#server = server;
    const { close, closeIdleConnections, emit } = server;
    Server.prototype.close.call(server);
    server.emit = (event: string, ...args: unknown[]): boolean => {
      if (event !== 'close' || !this.#isHeld) return Reflect.apply(emit, server, [event, ...args]);
      onDrained();
      return true;
    };
    // Disable closeIdleConnections() meanwhile. It would drop a request that is on its way, and the end of a response
    // that a slow client has not read.
    if (closeIdleConnections)
      server.closeIdleConnections = () => (this.#isHeld ? undefined : closeIdleConnections.call(server));
    // The first caller has not closed this server before, so it gets no ERR_SERVER_NOT_RUNNING.
    server.close = (done) => {
      this.#wasClosed = true;
      server.close = close;
      return server.close(() => done?.());
    };
  }

  release(): void {
    // A closed server emits its event again with each close().
    if (this.#isHeld && this.#wasClosed) Server.prototype.close.call(this.#server);
    this.#isHeld = false;
  }
}
