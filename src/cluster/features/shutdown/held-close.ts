import { Server } from 'node:net';

/**
 * Stops a server from accepting connections, but holds back its close() and its 'close' event until release(). Programs
 * and frameworks end their pools on these.
 */
export class HeldClose {
  readonly #deferred: (() => void)[] = [];
  #isHeld = true;

  /** `onDrained` is called when the last connection has ended. */
  constructor(server: Server & { closeIdleConnections?(): void }, onDrained: () => void) {
    const { close, closeIdleConnections, emit } = server;
    Server.prototype.close.call(server);
    server.emit = (event: string, ...args: unknown[]): boolean => {
      if (event !== 'close' || !this.#isHeld) return Reflect.apply(emit, server, [event, ...args]);
      onDrained();
      return true;
    };
    // It would drop a request that is on its way, and the end of a response that a slow client has not read.
    if (closeIdleConnections)
      server.closeIdleConnections = () => (this.#isHeld ? undefined : closeIdleConnections.call(server));
    server.close = (done) => {
      // The first caller has not closed this server before, so it gets no ERR_SERVER_NOT_RUNNING.
      const run = (): void => void close.call(server, () => done?.());
      server.close = (later) => this.#whenReleased(() => close.call(server, later), server);
      return this.#whenReleased(run, server);
    };
  }

  release(): void {
    this.#isHeld = false;
    for (const run of this.#deferred.splice(0)) run();
  }

  #whenReleased(run: () => void, server: Server): Server {
    if (this.#isHeld) this.#deferred.push(run);
    else run();
    return server;
  }
}
