import { zoneNameOf } from '../../cluster/api/operations/zone-name.ts';
import { formatHostPort } from '../../core/util/address.ts';
import type { Member } from '../../index.ts';
import { coordinatesOf } from '../consul/coordinates.ts';
import { consulTags, consulVersion, nodeIdOf } from '../consul/shapes.ts';
import type { AgentContext } from '../context.ts';
import { dnsAddress } from '../dns/dns.ts';
import { isOn, json, type Route } from '../http/port.ts';
import { DATACENTER } from '../services/catalog.ts';
import { type ConsulMember, saidTags, toConsul } from './member-shape.ts';
import { statsOf } from './stats.ts';

/** Number of items that are serialized and cached together as one block. */
const BLOCK = 128;

/**
 * Caches the JSON bytes of a long list that changes little. Ten thousand members take two megabytes, so only the blocks
 * in which an item has changed are serialized again.
 */
export class JsonList<T extends object> {
  readonly #toJson: (item: T) => unknown;
  #items: readonly T[] = [];
  #blocks: readonly Uint8Array[] = [];
  #bytes: Uint8Array = Buffer.from('[]');

  /** `toJson` converts an item. It must always give the same result for the same object. */
  constructor(toJson: (item: T) => unknown) {
    this.#toJson = toJson;
  }

  read(items: readonly T[]): Uint8Array {
    if (items === this.#items) return this.#bytes;
    const blocks: Uint8Array[] = [];
    for (let start = 0; start < items.length; start += BLOCK) {
      const known = this.#isSame(items, start) ? this.#blocks[start / BLOCK] : undefined;
      blocks.push(known ?? this.#write(items.slice(start, start + BLOCK), start > 0));
    }
    this.#items = items;
    this.#blocks = blocks;
    this.#bytes = Buffer.concat([Buffer.from('['), ...blocks, Buffer.from(']')]);
    return this.#bytes;
  }

  #isSame(items: readonly T[], start: number): boolean {
    const end = start + BLOCK;
    if (Math.min(end, items.length) !== Math.min(end, this.#items.length)) return false;
    for (let i = start; i < end; i++) if (items[i] !== this.#items[i]) return false;
    return true;
  }

  #write(items: readonly T[], isContinued: boolean): Uint8Array {
    const text = JSON.stringify(items.map(this.#toJson)).slice(1, -1);
    return Buffer.from(isContinued ? `,${text}` : text);
  }
}

/** `GET /v1/agent/members`: all members in the shape of Consul. */
export function membersRoute(agent: AgentContext): Route {
  const plain = new JsonList(toConsul);
  const toTagged = (member: Member) => withConsulTags(member, zoneNameOf(member) ?? DATACENTER);
  const usual = isConsulCompat(agent) ? new JsonList(toTagged) : plain;
  return {
    method: 'GET',
    path: '/v1/agent/members',
    access: 'read',
    summary: 'Lists the members of the cluster.',
    query: { 'own-tags': "Without the tags that --consul-compat adds for Consul's tools." },
    handle: ({ query }) => ({
      status: 200,
      headers: { 'content-type': 'application/json' },
      body: (isOn(query, 'own-tags') ? plain : usual).read(agent.catalog.failed.members),
    }),
  };
}

function isConsulCompat({ settings }: Pick<AgentContext, 'settings'>): boolean {
  return settings['consulCompat']?.value === true;
}

/**
 * Converts a member to Consul's shape, and adds the tags that Consul's tools expect. The member's own tags take
 * precedence over the added ones.
 */
function withConsulTags(member: Member, datacenter: string): ConsulMember {
  return { ...toConsul(member), Tags: { ...consulTags(member.name, datacenter), ...saidTags(member) } };
}

/** `GET /v1/agent/self`: the agent itself, in the shape of Consul, and the settings in use. */
export function selfRoute(agent: AgentContext): Route {
  const { cluster, catalog, services, version } = agent;
  const Version = isConsulCompat(agent) ? consulVersion(version) : version;
  return {
    method: 'GET',
    path: '/v1/agent/self',
    access: 'read',
    summary: 'Describes the agent, its state and the settings in use.',
    handle: async () => {
      const Datacenter = catalog.datacenterOf(cluster.name);
      const [stats, coordinates] = await Promise.all([statsOf(agent), coordinatesOf(agent)]);
      return json({
        Config: {
          Datacenter,
          NodeName: cluster.name,
          NodeID: nodeIdOf(cluster.name),
          Server: false,
          Revision: '',
          Version,
        },
        Coord: coordinates.find(({ Node }) => Node === cluster.name)?.Coord,
        Member: isConsulCompat(agent) ? withConsulTags(cluster.self, Datacenter) : toConsul(cluster.self),
        Meta: cluster.self.tags,
        DebugConfig: { ...agent.settings, ...(isConsulCompat(agent) && consulSettings(agent)) },
        Stats: { ...stats, agent: { ...stats['agent'], services: String(services.services.length) } },
      });
    },
  };
}

/** The part of Consul's settings that Nomad reads. A port of -1 is disabled. */
function consulSettings({ settings, cluster }: AgentContext): object {
  const dns = dnsAddress({ dns: settings['dns']?.value as string | undefined, consulCompat: true }, cluster.self.host);
  const DNSAddrs = dns ? ['tcp', 'udp'].map((protocol) => `${protocol}://${formatHostPort(dns.host, dns.port)}`) : [];
  return { ConnectEnabled: false, GRPCPort: -1, DNSPort: dns?.port ?? -1, DNSAddrs };
}
