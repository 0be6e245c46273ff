/**
 * Why fetch() has rejected. `unsent`: the connection could not be opened, so the instance has seen nothing.
 * `broken`: the instance may have seen the request. `caller`: the request itself is wrong.
 */
export type Failure = 'unsent' | 'broken' | 'caller';

/** Codes of undici for mistakes in a request. */
const CALLER_CODES = /^UND_ERR_(INVALID_ARG|NOT_SUPPORTED|REQ_CONTENT_LENGTH_MISMATCH)$/;
/** A connect timeout, and the codes of a certificate that was refused in the TLS handshake. */
const UNSENT_CODES = /^UND_ERR_CONNECT_TIMEOUT$|^UNABLE_TO_|^CERT_|_CERT(_IN_CHAIN)?$|^ERR_TLS_CERT_ALTNAME_INVALID$/;

export function failureOf(error: unknown): Failure {
  // fetch() reports network errors as a TypeError with a cause, and invalid arguments without one.
  if (!(error instanceof TypeError) || !(error.cause instanceof Error)) return 'caller';
  if (CALLER_CODES.test(String((error.cause as NodeJS.ErrnoException).code))) return 'caller';
  return isUnsent(error.cause) ? 'unsent' : 'broken';
}

function isUnsent(error: NodeJS.ErrnoException): boolean {
  // A host name with several addresses has one error for each.
  if (error instanceof AggregateError) return error.errors.every(isUnsent);
  return error.syscall === 'connect' || error.syscall === 'getaddrinfo' || UNSENT_CODES.test(String(error.code));
}
