/** Bounds on the resources that unknown clients can make the server hold. */
export interface HttpLimits {
  readonly bodyBytes: number;
  /**
   * Maximum number of TCP connections. The unix socket has a separate limit of the same size, so operators still get
   * through when unknown clients use up the TCP connections.
   */
  readonly connections: number;
  /** Maximum number of open requests and WebSocket clients (viewers) from one remote machine. */
  readonly perAddress: number;
  /** Time for a whole request to arrive, ms. */
  readonly requestMs: number;
  /** A client that reads nothing of its answer for this long is disconnected, ms. */
  readonly stallMs: number;
  /** Maximum number of bytes that are buffered for a slow WebSocket client. Further messages are dropped. */
  readonly viewerBytes: number;
}

export const HTTP_LIMITS: HttpLimits = {
  bodyBytes: 64 << 10,
  connections: 16_384,
  perAddress: 256,
  requestMs: 10_000,
  stallMs: 30_000,
  viewerBytes: 256 << 10,
};

/** Bytes of a request's line and headers. */
export const HEADER_BYTES = 16 << 10;
/** Maximum size of one message from a WebSocket client (a viewer), bytes. */
export const VIEWER_MESSAGE_BYTES = 4 << 10;
/** Idle timeout of a WebSocket client (a viewer), in seconds. uWebSockets.js requires a multiple of 4. */
export const VIEWER_IDLE_S = 60;
