import { socketHost } from '../../core/util/address.ts';

/** What a name asks for. */
export type Asked =
  /**
   * A query for a service, such as `v2.web.service.hearsay` or `_web._v2.service.hearsay`, where v2 is a tag. Without a
   * tag, it asks for all instances.
   */
  | { readonly kind: 'service'; readonly name: string; readonly tag?: string; readonly datacenter?: string }
  /** `web-1.node.hearsay`. */
  | { readonly kind: 'node'; readonly name: string; readonly datacenter?: string }
  /** `c0000207.addr.hearsay` is 192.0.2.7. */
  | { readonly kind: 'address'; readonly ip: Uint8Array }
  /** `7.2.0.192.in-addr.arpa`: the members at 192.0.2.7. */
  | { readonly kind: 'reverse'; readonly host: string }
  /** The top of a zone: `hearsay`, `in-addr.arpa` or `ip6.arpa`. */
  | { readonly kind: 'domain' }
  /** `ns.hearsay`: the server that answers. */
  | { readonly kind: 'server' }
  /** `dc1.hearsay`. */
  | { readonly kind: 'datacenter'; readonly datacenter: string }
  /** A name such as `service.hearsay`, which exists only as the parent of other names. */
  | { readonly kind: 'parent' }
  | { readonly kind: 'nothing' }
  /** A name outside the domains of this server. */
  | { readonly kind: 'foreign' };

const PARENT: Asked = { kind: 'parent' };
const NOTHING: Asked = { kind: 'nothing' };
const FOREIGN: Asked = { kind: 'foreign' };

/** Parses a queried name, which must be in lower case. `domains` lists the domains that this server answers for. */
export function readAsked(name: string, domains: readonly string[]): Asked {
  const labels = name.split('.');
  const last = labels.pop() as string;
  if (last === 'arpa') return readReverse(labels);
  if (!domains.includes(last)) return FOREIGN;
  const at = labels.findLastIndex((label) => /^(service|node|addr|_.*)$/.test(label));
  if (at < 0) return readShort(labels);
  if (labels.length > at + 2) return NOTHING;
  const datacenter = labels[at + 1];
  const place = datacenter === undefined ? {} : { datacenter };
  const before = labels.slice(0, at);
  switch (labels[at]) {
    case 'node':
      return at === 0 ? PARENT : { kind: 'node', name: before.join('.'), ...place };
    case 'addr':
      return readAddress(before);
    case 'service':
      return readService(before, place);
    default:
      // An RFC 2782 name such as `_web._tcp.hearsay`, which may omit the label `service`.
      return readService(labels.slice(0, at + 1), place);
  }
}

function readShort(labels: readonly string[]): Asked {
  const [label, ...more] = labels;
  if (label === undefined) return { kind: 'domain' };
  if (more.length > 0) return NOTHING;
  return label === 'ns' ? { kind: 'server' } : { kind: 'datacenter', datacenter: label };
}

/**
 * Parses the labels of a service query. The forms are `[tag.]service`, and `_service._tcp` as in RFC 2782. In the
 * second form, `_tag` may take the place of `_tcp`.
 */
function readService(labels: readonly string[], place: { readonly datacenter?: string }): Asked {
  const name = labels.at(-1);
  const first = labels[0];
  if (name === undefined || first === undefined) return PARENT;
  if (!name.startsWith('_')) {
    const tag = labels.slice(0, -1).join('.');
    return { kind: 'service', name, ...(tag === '' ? {} : { tag }), ...place };
  }
  if (labels.length === 1) return PARENT;
  if (labels.length > 2 || !first.startsWith('_')) return NOTHING;
  return { kind: 'service', name: first.slice(1), ...(name === '_tcp' ? {} : { tag: name.slice(1) }), ...place };
}

function readAddress(labels: readonly string[]): Asked {
  const [hex, ...more] = labels;
  if (hex === undefined) return PARENT;
  if (more.length > 0 || !/^([0-9a-f]{8}|[0-9a-f]{32})$/.test(hex)) return NOTHING;
  return { kind: 'address', ip: Buffer.from(hex, 'hex') };
}

/**
 * Parses the name of a reverse lookup. It lists the parts of an address in reverse order: the octets of IPv4, or the
 * hexadecimal digits of IPv6.
 */
function readReverse(labels: readonly string[]): Asked {
  const [family, ...parts] = labels.toReversed();
  if (family !== 'in-addr' && family !== 'ip6') return FOREIGN;
  if (parts.length === 0) return { kind: 'domain' };
  const isV4 = family === 'in-addr';
  if (!parts.every((part) => (isV4 ? /^\d{1,3}$/ : /^[0-9a-f]$/).test(part) && !(Number(part) > 255))) return NOTHING;
  if (parts.length < (isV4 ? 4 : 32)) return PARENT;
  if (parts.length > (isV4 ? 4 : 32)) return NOTHING;
  const ip = isV4 ? Uint8Array.from(parts, Number) : Buffer.from(parts.join(''), 'hex');
  return { kind: 'reverse', host: socketHost(ip) };
}
