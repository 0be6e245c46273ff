/** Bounds on the resources that unknown clients can make the server hold. */
export interface HttpLimits {
  readonly bodyBytes: number;
  /**
   * Connections over TCP. The unix socket has as many of its own, so operators get through when unknown clients fill
   * these.
   */
  readonly connections: number;
  /** Requests and viewers under way from one other machine. */
  readonly perAddress: number;
  /** Time for a whole request to arrive, ms. */
  readonly requestMs: number;
  /** A client that takes nothing of its answer for this long is disconnected, ms. */
  readonly stallMs: number;
  /** Maximum number of bytes that are buffered for a slow viewer. Further messages are dropped. */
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
/** Bytes of one message that a viewer sends. */
export const VIEWER_MESSAGE_BYTES = 4 << 10;
/** A viewer that does not answer for this long is gone, s. uWebSockets.js wants a multiple of 4. */
export const VIEWER_IDLE_S = 60;
