import { Namespace } from './namespace.ts';

export const PORT = 7946;
/** The port at which a host behind NAT is published. */
const MAPPED_PORT = 17946;

export interface LanOptions {
  /** The first three bytes of its IPv4 addresses; '' for none. Default '10.7.0'. */
  readonly ipv4?: string;
  /** Whether hosts have IPv6 addresses. Default false. */
  readonly ipv6?: boolean;
}

export interface Host {
  /** Where its processes run. */
  readonly inside: Namespace;
  /** Where `eth0` is on the LAN: the same namespace, or the gateway that masquerades it. */
  readonly edge: Namespace;
  readonly number: number;
  /** What a member behind NAT has to advertise. */
  readonly mappedAddress: string | undefined;
}

/** Hosts on one bridge. Each has a number from 1 to 254, which gives its addresses. */
export class Lan {
  readonly #hub: Namespace;
  readonly #options: Required<LanOptions>;
  readonly #namespaces: Namespace[];

  private constructor(hub: Namespace, options: LanOptions) {
    this.#hub = hub;
    this.#options = { ipv4: '10.7.0', ipv6: false, ...options };
    this.#namespaces = [hub];
  }

  static async create(options: LanOptions = {}): Promise<Lan> {
    const lan = new Lan(await Namespace.create(), options);
    await lan.#hub.run('ip link add br0 type bridge mcast_snooping 0; ip link set br0 up');
    return lan;
  }

  /** The IPv4 address of a host, or its IPv6 address where there is no other or `family` asks for it. */
  ipOf(number: number, family: 4 | 6 = this.#options.ipv4 ? 4 : 6): string {
    return family === 4 ? `${this.#options.ipv4}.${number}` : `fd00:7::${number}`;
  }

  async addHost(number: number, isBehindNat = false): Promise<Host> {
    const { ipv4, ipv6 } = this.#options;
    const edge = await this.#namespace();
    // A host that comes back keeps its MAC address, so that the neighbour caches of the others stay valid.
    const mac = `02:00:00:00:00:${number.toString(16).padStart(2, '0')}`;
    await this.#hub.run(`ip link add host${number} type veth peer name eth0 address ${mac} netns ${edge.pid}`);
    await edge.run(
      `${ipv4 ? `ip address add ${this.ipOf(number, 4)}/24 dev eth0` : ''}
       ${ipv6 ? `ip address add ${this.ipOf(number, 6)}/64 dev eth0 nodad` : ''}
       ip link set eth0 up`,
    );
    const inside = isBehindNat ? await this.#containerOf(edge) : edge;
    // Last, because conntrack keeps a flow untranslated for good if its first packet comes before the NAT rules.
    await this.#hub.run(`ip link set host${number} master br0 up`);
    return { inside, edge, number, mappedAddress: isBehindNat ? `${this.ipOf(number)}:${MAPPED_PORT}` : undefined };
  }

  /** Unplugs a host: its address no longer answers at all. */
  async removeHost({ inside, edge, number }: Host): Promise<void> {
    await this.#hub.run(`ip link delete host${number}`);
    for (const namespace of new Set([inside, edge])) namespace.close();
  }

  close(): void {
    for (const namespace of this.#namespaces) namespace.close();
  }

  /** Makes what `docker run -p 17946:7946` makes: every container has the same private address. */
  async #containerOf(gateway: Namespace): Promise<Namespace> {
    const container = await this.#namespace();
    await gateway.run(
      `ip link add docker0 type veth peer name eth0 netns ${container.pid}
       ip address add 172.17.0.1/16 dev docker0
       ip link set docker0 up
       echo 1 > /proc/sys/net/ipv4/ip_forward`,
    );
    await gateway.setTable(
      'nat',
      `chain published {
         type nat hook prerouting priority dstnat
         iifname "eth0" meta l4proto { tcp, udp } th dport ${MAPPED_PORT} dnat ip to 172.17.0.2:${PORT}
       }
       chain outgoing {
         type nat hook postrouting priority srcnat
         oifname "eth0" masquerade
       }`,
    );
    await container.run(
      'ip address add 172.17.0.2/16 dev eth0; ip link set eth0 up; ip route add default via 172.17.0.1',
    );
    return container;
  }

  async #namespace(): Promise<Namespace> {
    const namespace = await Namespace.create(this.#hub);
    this.#namespaces.push(namespace);
    return namespace;
  }
}
