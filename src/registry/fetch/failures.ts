/**
 * Why fetch() has rejected. `unsent`: the connection could not be opened, so the instance has seen nothing.
 * `closed`: the instance has closed the connection. `broken`: it failed in another way. In both cases the
 * instance may have seen the request. `caller`: the request itself is wrong.
 */
export type Failure = 'unsent' | 'closed' | 'broken' | 'caller';

/** Errors are read by their fields. Under Jest, those of fetch() are no instances of the global classes. */
type ErrorFields = Partial<NodeJS.ErrnoException> & { readonly errors?: readonly ErrorFields[] };

/** Codes of undici for mistakes in a request. */
const CALLER_CODES = /^UND_ERR_(INVALID_ARG|NOT_SUPPORTED|REQ_CONTENT_LENGTH_MISMATCH)$/;
/** A connect timeout, and the codes of a certificate that was refused in the TLS handshake. */
const UNSENT_CODES = /^UND_ERR_CONNECT_TIMEOUT$|^UNABLE_TO_|^CERT_|_CERT(_IN_CHAIN)?$|^ERR_TLS_CERT_ALTNAME_INVALID$/;
const CLOSED_CODES = /^(UND_ERR_SOCKET|ECONNRESET|EPIPE)$/;

export function failureOf(error: unknown): Failure {
  const { name, code, cause } = Object(error) as ErrorFields & { readonly cause?: ErrorFields };
  // The instance's member was declared dead.
  if (code === 'ERR_SERVICE_UNAVAILABLE') return 'broken';
  // fetch() reports network errors as a TypeError with a cause, and invalid arguments without one.
  if (name !== 'TypeError' || !cause || CALLER_CODES.test(String(cause.code))) return 'caller';
  if (isUnsent(cause)) return 'unsent';
  return CLOSED_CODES.test(String(cause.code)) ? 'closed' : 'broken';
}

function isUnsent(error: ErrorFields): boolean {
  // A host name with several addresses has one error for each.
  if (Array.isArray(error.errors)) return error.errors.every(isUnsent);
  return error.syscall === 'connect' || error.syscall === 'getaddrinfo' || UNSENT_CODES.test(String(error.code));
}
