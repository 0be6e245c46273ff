import type { Address } from '../util/address.ts';

/**
 * An accepted or opened byte stream, for code that runs over TCP as well as in a simulation. Writes never
 * throw; errors are reported to `onEnd`.
 */
export interface StreamConnection {
  /** Address of the other side. */
  readonly remote: Address;
  /**
   * Our own address that the other side connected to, for a listener that serves many addresses. undefined
   * when it is unknown.
   */
  readonly localIp?: Uint8Array | undefined;
  /** Address of our side. Without it, a crash cannot be told from a silent failure. */
  readonly local?: Address | undefined;
  /** Calls `handler` with each chunk; the chunk is only valid during the call. */
  onData(handler: (chunk: Uint8Array) => void): void;
  /** The other side sent its last byte (undefined) or the stream failed (error). Called once. */
  onEnd(handler: (error: Error | undefined) => void): void;
  /**
   * Do not change `bytes` after the call. `sent` is called when the system has taken all of them; it is not
   * called when the stream fails first.
   */
  write(bytes: Uint8Array, sent?: () => void): void;
  /**
   * The stream has become a link or a watch connection, which has its own limits. It no longer counts as one
   * of the short streams.
   */
  persist?(): void;
  /** @internal True when the system has copied all that was written, so that the writer may change those bytes. */
  readonly isFlushed?: boolean;
  /**
   * @internal Gives the socket up, and returns its descriptor for another thread. Returns undefined, and changes
   * nothing, when that is not possible.
   */
  detach?(): number | undefined;
  /** Sends everything written so far, then closes our direction. */
  end(): void;
  /** Closes at once. */
  destroy(): void;
}
