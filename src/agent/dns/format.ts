/** Numbers that the DNS protocol fixes (RFC 1035, 2782, 3596, 6891). */
export const TYPE = {
  A: 1,
  NS: 2,
  CNAME: 5,
  SOA: 6,
  PTR: 12,
  TXT: 16,
  AAAA: 28,
  SRV: 33,
  OPT: 41,
  AXFR: 252,
  ANY: 255,
} as const;

/** Response codes. `badVersion` needs EDNS, because the header has only four bits for the code. */
export const RCODE = {
  ok: 0,
  formatError: 1,
  failure: 2,
  noName: 3,
  notImplemented: 4,
  refused: 5,
  badVersion: 16,
} as const;

/** The standard names of the response codes. */
export const RESULT_NAMES: Readonly<Record<number, string>> = {
  [RCODE.ok]: 'NOERROR',
  [RCODE.formatError]: 'FORMERR',
  [RCODE.failure]: 'SERVFAIL',
  [RCODE.noName]: 'NXDOMAIN',
  [RCODE.notImplemented]: 'NOTIMP',
  [RCODE.refused]: 'REFUSED',
  [RCODE.badVersion]: 'BADVERS',
};

export const CLASS = { internet: 1, any: 255 } as const;

export const HEADER_BYTES = 12;
/** The maximum size of a UDP answer to a client that does not state its own limit with EDNS, bytes. */
export const PLAIN_BYTES = 512;
/** Longest answer over UDP: all that a datagram of IPv4 holds. */
export const DATAGRAM_BYTES = 65_507;
/** The UDP payload size that our EDNS record advertises, bytes. This size fits into one packet on every network. */
export const OFFERED_BYTES = 1232;
/** Longest answer over TCP. */
export const STREAM_BYTES = 65_535;
/** Longest name, with the length of each label. */
export const NAME_BYTES = 255;
export const LABEL_BYTES = 63;
/** Longest question that is read. Usual ones have less than 100 bytes. */
export const QUERY_BYTES_MAX = 4096;
