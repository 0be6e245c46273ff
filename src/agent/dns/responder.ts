import { parseIp } from '../../core/util/address.ts';
import { counter, type Metric } from '../../extensions/metrics/metric.ts';
import type { Instance, Member } from '../../index.ts';
import { AnswerWriter, encodeName, type Section } from './answer-writer.ts';
import { type Asked, readAsked } from './asked.ts';
import { RCODE, RESULT_NAMES, STREAM_BYTES, TYPE } from './format.ts';
import type { Names } from './names.ts';
import { type Query, readQuery } from './query.ts';

export interface ResponderOptions {
  /**
   * The domains that the server answers, such as `['consul', 'hearsay']`. Reverse lookups return names in the first
   * one.
   */
  readonly domains: readonly string[];
  /** The TTL of answers, including negative ones, s. */
  readonly ttl: number;
  /** This DNS server's own IP, which is the answer to queries for the server's name. */
  readonly server: string;
}

/** The host name that DNS answers use for an instance, and the IP behind that name. */
interface Target {
  /** A name in our domain, such as `web-1.node.hearsay`, or an external host name. */
  readonly name: string;
  readonly encoded: Uint8Array;
  /** The IP; undefined for an external host of which only the name is known. */
  readonly ip: Uint8Array | undefined;
}

const PRIORITY = 1;
/** Longest chain of CNAME records in one answer. */
const ALIASES_MAX = 8;
/** The refresh, retry and expire times of the SOA record, s. No secondary server uses them. */
const COPY_TIMES = [3600, 600, 86_400] as const;
/**
 * Matches a valid host name. Some programs refuse an answer that contains an invalid one. The limit of 230 characters
 * leaves room for the domain within DNS's 253.
 */
const HOST_NAME = /^(?=.{1,230}$)[\w-]{1,63}(\.[\w-]{1,63})*$/;

/** Answers DNS queries about the cluster. It only turns packets into packets; DnsServer does the I/O. */
export class DnsResponder {
  readonly #names: Names;
  readonly #options: ResponderOptions;
  readonly #writer = new AnswerWriter();
  /** The cached target of each instance, by domain. */
  readonly #targets: ReadonlyMap<string, WeakMap<Instance, Target>>;
  /** The number of answers with each response code. */
  readonly #results = new Map<number, number>();

  constructor(names: Names, options: ResponderOptions) {
    this.#names = names;
    this.#options = options;
    this.#targets = new Map(options.domains.map((domain) => [domain, new WeakMap()]));
  }

  /**
   * Returns the answer to a packet; undefined when it must get none. `bytesMax` is the longest answer that this client
   * may get now. With 0, the answer has no records and tells the client to retry over TCP.
   */
  answer(packet: Uint8Array, isStream: boolean, bytesMax: number = STREAM_BYTES): Buffer | undefined {
    const query = readQuery(packet);
    if (!query) return undefined;
    this.#writer.begin(packet, query, Math.min(bytesMax, isStream ? STREAM_BYTES : query.answerBytes));
    const result = query.problem || this.#write(query);
    this.#results.set(result, (this.#results.get(result) ?? 0) + 1);
    return this.#writer.end(query, result);
  }

  metrics(): Metric[] {
    const results = [...this.#results].map(([result, count]) => [RESULT_NAMES[result], count]);
    return [counter('hearsay_dns_answers_total', 'DNS queries answered.', ['result', Object.fromEntries(results)])];
  }

  /** Writes the records. Returns the response code. */
  #write(query: Query): number {
    const asked = readAsked(query.name, this.#options.domains);
    if (asked.kind === 'foreign') return RCODE.refused;
    const result = this.#writeAnswer(query, asked);
    if (result === RCODE.noName && !this.#names.isComplete) return RCODE.failure;
    if (result !== RCODE.failure && !this.#writer.hasAnswer) this.#writeStart(zoneOf(query.name), 'authority');
    return result;
  }

  /**
   * Writes the records that answer the query, and returns the response code. If the name exists but has no record of
   * the requested type, it writes nothing and returns RCODE.ok.
   */
  #writeAnswer(query: Query, asked: Asked, aliases: readonly string[] = []): number {
    switch (asked.kind) {
      case 'service': {
        const found = this.#names.instances(asked.name, asked.tag, asked.datacenter);
        if (!found) return RCODE.failure;
        if (found.length === 0)
          return this.#names.isParentOfTags(asked.name, asked.tag, asked.datacenter) ? RCODE.ok : RCODE.noName;
        if (query.type === TYPE.SRV) this.#writeServices(query, found);
        else this.#writeAddresses(query, found, aliases);
        return RCODE.ok;
      }
      case 'node': {
        const member = this.#names.node(asked.name, asked.datacenter);
        if (member) this.#writeNode(query, member);
        return member || this.#names.isParentOfNodes(asked.name) ? RCODE.ok : RCODE.noName;
      }
      case 'reverse':
        return this.#writeReverse(query, asked.host);
      case 'datacenter':
        return this.#names.hasDatacenter(asked.datacenter) ? RCODE.ok : RCODE.noName;
      case 'domain':
        this.#writeDomain(query);
        return RCODE.ok;
      case 'address':
        this.#writeAddress('answer', query.name, asked.ip, query.type);
        return RCODE.ok;
      case 'server':
        this.#writeAddress('answer', query.name, parseIp(this.#options.server), query.type);
        return RCODE.ok;
      default:
        return asked.kind === 'nothing' ? RCODE.noName : RCODE.ok;
    }
  }

  #writeServices({ name }: Query, instances: readonly Instance[]): void {
    const writer = this.#writer;
    const domain = domainOf(name);
    const addresses = new Map<string, Uint8Array>();
    for (const instance of inRandomOrder(instances)) {
      const target = this.#targetOf(instance, domain);
      if (!target) continue;
      const isWritten = writer.record('answer', name, TYPE.SRV, this.#options.ttl, () => {
        writer.u16(PRIORITY);
        writer.u16(instance.weight);
        writer.u16(instance.port);
        writer.fullName(target.name, target.encoded);
      });
      if (!isWritten) return;
      if (target.ip) addresses.set(target.name, target.ip);
    }
    for (const [host, ip] of addresses) this.#writeAddress('additional', host, ip, TYPE.ANY);
  }

  /**
   * Writes the address records of these instances, one for each distinct host. `aliases` are the names whose CNAME
   * records have led to this query; the list is used to stop CNAME loops.
   */
  #writeAddresses(query: Query, instances: readonly Instance[], aliases: readonly string[]): void {
    const { name, type } = query;
    const written = new Set<string>();
    let elsewhere: Target | undefined;
    for (const instance of inRandomOrder(instances)) {
      if (written.has(instance.host)) continue;
      written.add(instance.host);
      const target = this.#targetOf(instance, domainOf(name));
      if (target?.ip && !this.#writeAddress('answer', name, target.ip, type)) return;
      if (target && !target.ip) elsewhere = target;
    }
    // An instance that has a host name instead of an IP needs a CNAME. DNS allows a name only one CNAME and no other
    // record beside it, so write the CNAME only if no instance has an IP.
    const isAlias = elsewhere && instances.every(({ host }) => !parseIp(host));
    if (!elsewhere || !isAlias) return;
    this.#writeName(name, TYPE.CNAME, elsewhere.name);
    // Resolve the CNAME's target in the same answer, because stub resolvers and dnsmasq do not send a second query for
    // it.
    const [next, chain] = [elsewhere.name.toLowerCase(), [...aliases, name]];
    const asked = readAsked(next, this.#options.domains);
    if (asked.kind !== 'foreign' && type !== TYPE.CNAME && !chain.includes(next) && chain.length < ALIASES_MAX)
      this.#writeAnswer({ ...query, name: next }, asked, chain);
  }

  #writeNode({ name, type }: Query, { host, tags }: Member): void {
    this.#writeAddress('answer', name, parseIp(host), type);
    if (type !== TYPE.TXT && type !== TYPE.ANY) return;
    for (const [key, value] of Object.entries(tags)) {
      const write = (): void => this.#writer.text(`${key}=${value}`);
      if (!this.#writer.record('answer', name, TYPE.TXT, this.#options.ttl, write)) return;
    }
  }

  /** Writes PTR records for the members at an IP. If there are none, it names the services registered with that IP. */
  #writeReverse({ name }: Query, host: string): number {
    const domain = this.#options.domains[0] as string;
    const nodes = this.#names.nodesAt(host).map((node) => `${node.name}.node.${this.#placeOf(node.name, domain)}`);
    const toName = (one: Instance): string => `${one.name}.service.${this.#placeOf(one.member, domain)}`;
    const all = nodes.length > 0 ? nodes : this.#names.instancesAt(host).map(toName);
    const found = [...new Set(all)].filter((one) => HOST_NAME.test(one));
    for (const one of found) this.#writeName(name, TYPE.PTR, one);
    return found.length > 0 ? RCODE.ok : RCODE.noName;
  }

  /**
   * Returns the suffix for the host names that we generate for a member. It is normally `domain`. In the domain
   * `consul` it is `<datacenter>.consul`, as in Consul.
   */
  #placeOf(member: string, domain: string): string {
    const datacenter = domain === 'consul' ? this.#names.datacenterOf(member) : undefined;
    return datacenter !== undefined && /^[\w-]{1,63}$/.test(datacenter) ? `${datacenter}.${domain}` : domain;
  }

  #writeDomain({ name, type }: Query): void {
    if (type === TYPE.SOA || type === TYPE.ANY) this.#writeStart(name, 'answer');
    if (type !== TYPE.NS && type !== TYPE.ANY) return;
    const server = `ns.${this.#homeOf(name)}`;
    this.#writeName(name, TYPE.NS, server);
    this.#writeAddress('additional', server, parseIp(this.#options.server), TYPE.ANY);
  }

  /** The domain that names the server of a zone. The reverse zones have no host names of their own. */
  #homeOf(zone: string): string {
    const { domains } = this.#options;
    return domains.includes(zone) ? zone : (domains[0] as string);
  }

  /** Writes the SOA record. In an answer without records, it gives the TTL for negative caching. */
  #writeStart(zone: string, section: Section): void {
    const writer = this.#writer;
    const { ttl } = this.#options;
    const domain = this.#homeOf(zone);
    writer.record(section, zone, TYPE.SOA, ttl, () => {
      writer.name(`ns.${domain}`);
      writer.name(`hostmaster.${domain}`);
      writer.u32(Math.floor(Date.now() / 1000));
      for (const seconds of COPY_TIMES) writer.u32(seconds);
      writer.u32(ttl);
    });
  }

  #writeName(name: string, type: number, value: string): void {
    this.#writer.record('answer', name, type, this.#options.ttl, () => this.#writer.name(value));
  }

  /**
   * Writes an A or AAAA record for `ip`. Writes nothing when the query is for the other address family. Returns false
   * when the record does not fit.
   */
  #writeAddress(section: Section, name: string, ip: Uint8Array | undefined, asked: number): boolean {
    const type = ip?.length === 4 ? TYPE.A : TYPE.AAAA;
    if (!ip || (asked !== type && asked !== TYPE.ANY)) return true;
    return this.#writer.record(section, name, type, this.#options.ttl, () => this.#writer.raw(ip));
  }

  /**
   * Returns the host name under which answers refer to an instance, or undefined if that is not a valid DNS name:
   *
   * - `<member>.node.<domain>` if the instance has its member's IP.
   * - `<IP in hex>.addr.<domain>` if it has any other IP.
   * - The instance's own host, if that is a name and not an IP.
   */
  #targetOf(instance: Instance, domain: string): Target | undefined {
    const known = this.#targets.get(domain)?.get(instance);
    if (known) return known;
    const { host, member } = instance;
    const ip = parseIp(host);
    const node = this.#names.node(member.toLowerCase());
    const isAtNode = node?.host === host && HOST_NAME.test(member);
    const short = isAtNode ? `${member}.node` : ip && `${Buffer.from(ip).toString('hex')}.addr`;
    const name = short ? `${short}.${this.#placeOf(member, domain)}` : host;
    if (!HOST_NAME.test(name)) return undefined;
    const target = { name, encoded: encodeName(name), ip };
    // Cache the target only if the member was found. A new member may not be in the index yet, so it must be looked up
    // again next time.
    if (node) this.#targets.get(domain)?.set(instance, target);
    return target;
  }
}

function domainOf(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1);
}

/** The zone of a name that is not foreign. */
function zoneOf(name: string): string {
  return name.endsWith('.arpa') ? name.split('.').slice(-2).join('.') : domainOf(name);
}

/**
 * Yields each item once, in random order. It shuffles lazily, because most answers have room for only a few instances.
 */
function* inRandomOrder<T>(list: readonly T[]): Generator<T> {
  const rest = [...list];
  for (let i = 0; i < rest.length; i++) {
    const at = i + Math.floor(Math.random() * (rest.length - i));
    const next = rest[at] as T;
    rest[at] = rest[i] as T;
    yield next;
  }
}
