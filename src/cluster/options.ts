import type { ProfileName, TuningValues } from '../core/protocol/base/tuning.ts';
import type { AliveFilter, MergeFilter } from '../core/protocol/base/types.ts';
import type { Transport } from '../core/transport/transport.ts';
import type { Overrides } from '../core/util/options.ts';
import type { Tags } from '../core/wire/tags.ts';
import type { Logger, PartialLogger } from './events/logger.ts';
import type { LayerModule } from './input/layer-modules.ts';
import type { HostPort } from './input/resolve.ts';
import type { SeedLookup, Seeds } from './seeds/lookup.ts';

export type { ProfileName };

/** Settings of the protocol that can be changed one by one, in addition to a profile (docs/tuning.md). */
export type Tuning = Overrides<TuningValues>;

/**
 * Options of `Cluster.start()`. With a function as `seeds`, their type is `ClusterOptions<SeedFunction>`. With a logger
 * that lacks levels, the second argument is `PartialLogger`.
 */
export interface ClusterOptions<S extends Seeds = readonly string[], L extends PartialLogger = Logger> {
  /**
   * Name of this node, unique in the cluster, 1 to 512 bytes of UTF-8. Default: the host name. The port is added to the
   * default name when it is not 7946, so that the processes of one machine have different names. The address is added
   * too when a living member on another machine has the same name.
   */
  readonly name?: string | undefined;
  /**
   * Address to listen on, UDP and TCP: "host:port", "host", ":port", or its parts. Port 0 chooses a free one.
   *
   * Default: port 7946 of all IPv4 addresses, and of all IPv6 addresses too when the seeds or the machine need that. If
   * another process has the default port, the next free one up to 8201 is used, and after that any free port.
   *
   * Without `keys`, the host must be a loopback address, and defaults to "127.0.0.1". That is also the default when all
   * seeds are on 127.0.0.1 and none of them knows members on other machines.
   */
  readonly bind?: string | { readonly host?: string | undefined; readonly port?: number | undefined } | undefined;
  /**
   * Address that others should use, "host:port" or "host", when it differs from `bind` (NAT, containers). A name
   * is resolved once, at the start. Default: the bound address, or the one from which this machine sends to its seeds.
   */
  readonly advertise?: string | undefined;
  /**
   * Members through which to join, "host:port" each. Without a port, 7946 and this node's own port are tried. A host
   * name is resolved to all its addresses, and this node's own address is ignored. The name is resolved again whenever
   * a seed is not a live member.
   *
   * A seed may also be `dns+host`, `dnssrv+name`, `exec=command` or `k8s=service`. Instead of a list, you may pass a
   * function that returns one (docs/production.md#seeds).
   */
  readonly seeds?: S | undefined;
  /**
   * If true, `Cluster.start()` resolves only once a seed lists this node as a member, and rejects with ERR_JOIN_FAILED
   * if no seed does. Needs `seeds`. A node whose only seed is itself starts alone. Default false: keep trying in the
   * background.
   */
  readonly requireJoin?: boolean | undefined;
  /**
   * With `requireJoin`: try the seeds again for this long before rejecting, ms. Two nodes that start within this time
   * find each other. Default 0: one try.
   */
  readonly joinTimeoutMs?: number | undefined;
  /**
   * The preset of tuning values for a kind of network (docs/tuning.md). Default 'fast', which detects failures with a
   * ring of heartbeats. Exception: if `tuning` sets the timing of SWIM's probes but not that of the heartbeat ring, the
   * default is 'lan'.
   */
  readonly profile?: ProfileName | undefined;
  /** Overrides single values of the profile. docs/tuning.md lists them. */
  readonly tuning?: Tuning | undefined;
  /** Metadata of this node, at most 512 bytes. A string is sent as UTF-8. */
  readonly meta?: Uint8Array | string | undefined;
  /**
   * Metadata of this node as pairs of strings: `{ role: 'web' }`. Replaces `meta`. Serf reads them as its tags. At most
   * 512 bytes when encoded.
   */
  readonly tags?: Tags | undefined;
  /**
   * The zone of this node, usually its datacenter: one word, at most 64 letters, digits, dots, dashes and underscores.
   * Members probe and gossip only inside their zone, and the three oldest members of each zone relay updates to the
   * other zones (docs/datacenters.md). The others see it as the tag `zone`. Default none.
   */
  readonly zone?: string | undefined;
  /**
   * Your own protocols over the cluster, called layers (docs/layers.md). Each `module` has a layer as its default
   * export. A layer runs in the engine's thread, so it continues while the application is busy. `options` must be plain
   * data. Every member that takes part in the protocol must load the layer.
   */
  readonly layers?: readonly { readonly module: string | URL; readonly options?: unknown }[] | undefined;
  /**
   * AES keys of 16, 24 or 32 bytes, or their base64. The first one encrypts, all of them decrypt. If the option is
   * absent or an empty list, the variable HEARSAY_KEYS gives them, separated by commas.
   *
   * Without a key, the node uses only loopback: it refuses to start with any other seed, `bind` or `advertise`, and
   * admits no member with another address. 'none' allows a network without encryption, where everybody who reaches the
   * port can read and change the cluster.
   */
  readonly keys?: readonly (Uint8Array | string)[] | 'none' | undefined;
  /**
   * Whether to refuse packets and streams that are not encrypted: true (default) refuses them, false accepts
   * them. Has no effect without `keys`.
   *
   * Use false to turn on encryption in a cluster that runs with `keys: 'none'`, in three rounds of restarts:
   *   1. `keys` with `verifyIncoming: false` and `verifyOutgoing: false`: all nodes can read both, and still
   *      send plain text;
   *   2. `verifyOutgoing: true` (or omitted): all nodes send encrypted messages;
   *   3. `verifyIncoming: true` (or omitted): from now on plain text is refused.
   */
  readonly verifyIncoming?: boolean | undefined;
  /**
   * Whether to encrypt outgoing messages when `keys` is set: true (default) encrypts them, false sends plain text. Use
   * false while turning on encryption in a running cluster (see `verifyIncoming`).
   */
  readonly verifyOutgoing?: boolean | undefined;
  /** A label of at most 255 bytes that keeps clusters on the same network apart. Default none. */
  readonly label?: string | undefined;
  /**
   * "a.b.c.d/len" or IPv6: accept only members from these networks, and drop packets and streams from other
   * addresses. Default: accept all.
   */
  readonly allowedCidrs?: readonly string[] | undefined;
  /** Protocol version of memberlist, 1 to 5. Default 2. */
  readonly protocolVersion?: number | undefined;
  /**
   * The range of versions of the application's own protocol that this node announces (memberlist's delegate versions).
   * Default all 0; with `serfPool` those of Serf.
   */
  readonly delegateVersions?: { readonly min: number; readonly max: number; readonly current: number } | undefined;
  /**
   * True: be a member of a pool of Serf or Consul agents. The node sends and understands Serf's join and
   * leave intents, so that leave() shows there as `left` (docs/interop.md). Default false.
   */
  readonly serfPool?: boolean | undefined;
  /**
   * Where the engine runs. Default 'worker': in its own thread, so that others do not suspect a busy
   * application.
   */
  readonly thread?: 'worker' | 'inline' | undefined;
  /** The native addon or the JS fallback. Default: HEARSAY_BACKEND, else 'auto'. */
  readonly backend?: 'auto' | 'native' | 'js' | undefined;
  /**
   * Path or file URL of the file from which hearsay's threads start. Default: the one in the package. Only an
   * application that was bundled into one file needs this: copy the file that
   * `require.resolve('hearsay/worker')` names next to the bundle, and pass its path here. See
   * docs/production.md.
   */
  readonly workerFile?: string | URL | undefined;
  /**
   * How packets are sent: 'auto' (batched when the addon is available), 'dgram', 'batched', or your own
   * transport (only with thread 'inline').
   */
  readonly transport?: 'auto' | 'dgram' | 'batched' | Transport | undefined;
  /** Seed for every random choice. Default random. Not used for secrets: nonces come from node:crypto. */
  readonly rngSeed?: number | undefined;
  /**
   * Report this application as stalled when its event loop is blocked for this time, ms; 0 = never. Default
   * 1000. Only with thread 'worker'.
   */
  readonly stallAfterMs?: number | undefined;
  /**
   * How often to try to reconnect to failed members and to seeds that are not members, ms; 0 = never. A seed that has
   * only just stopped being a member is retried every second. Default 30000 (Serf's reconnect interval).
   */
  readonly rejoinIntervalMs?: number | undefined;
  /**
   * When this signal aborts, the cluster stops without a leave. If start() is still running, it rejects with
   * ERR_ABORTED.
   */
  readonly signal?: AbortSignal | undefined;
  /** A logger like pino, which may lack levels. Default: no log. */
  readonly logger?: L | undefined;
  /** True: do not keep the process alive. Default false. */
  readonly unref?: boolean | undefined;
  /** Return false to ignore an alive message. Only with thread 'inline'. */
  readonly aliveFilter?: AliveFilter | undefined;
  /** Return false to refuse a join. Only with thread 'inline'. */
  readonly mergeFilter?: MergeFilter | undefined;
  /** Bytes for the other side in a push/pull (memberlist's LocalState). Only with thread 'inline'. */
  readonly localState?: ((join: boolean) => Uint8Array) | undefined;
  /** Receives the bytes of the other side (memberlist's MergeRemoteState). Only with thread 'inline'. */
  readonly mergeRemoteState?: ((state: Uint8Array, join: boolean) => void) | undefined;
}

/** The checked and complete settings, as plain data for the engine's thread. */
export interface RuntimeSettings {
  readonly name: string;
  /**
   * Where the name comes from. 'given': from the program. 'host': the host name with the port. 'address': the same plus
   * the address, because another machine has the same host name.
   */
  readonly naming: 'given' | 'host' | 'address';
  /** The address to listen on. If undefined, the node uses the default port, or the next free one. */
  readonly bind: HostPort | undefined;
  readonly advertise: HostPort | undefined;
  readonly seeds: readonly string[];
  readonly profile: ProfileName;
  readonly tuning: Partial<TuningValues>;
  readonly meta: Uint8Array;
  /** The zone of this node; '' if it has none. */
  readonly zone: string;
  readonly layers: readonly LayerModule[];
  readonly keys: readonly Uint8Array[];
  /** True when there is neither a key nor `keys: 'none'`. */
  readonly isLoopbackOnly: boolean;
  readonly verifyIncoming: boolean;
  readonly verifyOutgoing: boolean;
  readonly label: string;
  readonly allowedCidrs: readonly string[];
  readonly protocolVersion: number;
  readonly delegateVersions: { readonly min: number; readonly max: number; readonly current: number };
  readonly serfPool: boolean;
  readonly backend: 'auto' | 'native' | 'js' | undefined;
  /** The URL of the worker file; '' when it is unknown. */
  readonly workerFile: string;
  readonly transport: 'auto' | 'dgram' | 'batched';
  readonly rngSeed: number;
  readonly stallAfterMs: number;
  readonly rejoinIntervalMs: number;
  readonly joinTimeoutMs: number;
  readonly unref: boolean;
  /** Report answered probes, because somebody listens to the diagnostics channel hearsay:probe. */
  readonly probeEvents: boolean;
}

/**
 * The settings that a Cluster itself reads. A simulated Cluster has no `profile`, because its engine is configured
 * already.
 */
export type ClusterSettings = Pick<RuntimeSettings, 'name' | 'keys' | 'label' | 'tuning'> &
  Partial<Pick<RuntimeSettings, 'profile'>> & {
    /** A smaller queue for publish(), which a trial can fill. */
    readonly publishQueueBytes?: number | undefined;
  };

/**
 * The options that contain functions, and so cannot be sent to a worker thread. All except `lookUp` therefore require
 * thread 'inline'.
 */
export interface RuntimeHooks {
  readonly lookUp?: SeedLookup;
  readonly transport?: Transport;
  readonly aliveFilter?: AliveFilter;
  readonly mergeFilter?: MergeFilter;
  readonly localState?: (join: boolean) => Uint8Array;
  readonly mergeRemoteState?: (state: Uint8Array, join: boolean) => void;
}
