// Types that public signatures name, although the package does not export them. They get a page of their own.

/** The documented ones, by their module below src/. */
export const SUPPORTING: Readonly<Record<string, string>> = {
  'extensions/actors/host': 'ActorsCluster',
  'cluster/runtime/event-outbox': 'EventStats',
  'cluster/api/calls/requests': 'Answer',
  'cluster/api/operations/zones': 'ZoneLinkTraffic',
  'core/kernels/contract': 'BackendName',
  'core/protocol/base/stats': 'ZoneBytes',
  'core/protocol/base/types': 'MemberEventName',
  'core/protocol/layer': 'MemberDigest, Places, RecentUpdate, ZoneView',
  'core/protocol/table/suspicion': 'SuspicionOutcome, SuspicionStep',
  'features/registry/check': 'CheckFunction',
  'features/registry/fetch/global-fetch': 'Fetch',
  'features/registry/lookup': 'Lookup',
  'features/registry/types': 'Meta, Services, ServicesOf',
  'features/shards/types': 'Awaitable, ShardAnswer',
  'core/util/clock': 'Clock',
  'core/util/options': 'Overrides',
};

/** Parts of the implementation, which the page describes in one line each. */
const OPAQUE: Readonly<Record<string, string>> = {
  TuningValues: 'All values of the protocol. [Tuning](../tuning.md) lists them.',
  NonJsonPaths: 'The paths of the fields of a state that are not JSON, up to four levels deep.',
  LookupRecord: 'A result of `Lookup`, with `address`, `family`, and optionally `port` and `ttl` in ms.',
  Prng: 'A seeded random generator. `unit()` returns a number in [0, 1), and `below(n)` an integer in [0, n).',
  GossipEngine: "A simulated node's protocol engine. Programs use `sim.cluster(name)` instead.",
  ProtocolEvent: 'An event of that engine. It has a `type`, and a `member` if it is about one.',
  MemberInfo: "A row of that engine's member table, with `name`, `status` and `incarnation`.",
  LeafEngine: "A simulated leaf's protocol engine.",
  LeafEvent: 'An event of that engine.',
  ReplicatedMap: 'The replica behind a [`ClusterMap`](maps.md#clustermap), with the same methods to read and write.',
  Keyring: 'The encryption keys of an engine. Programs set the option `keys` instead.',
  NonceSource: 'The source of encryption nonces, which hearsay supplies.',
  Stopwatch: 'The clock that times the calls of layers, which hearsay supplies.',
  HeartbeatOffload: 'The heartbeat offload of the native socket, which hearsay supplies.',
  MemberLog: 'The log of changes to the member table, which hearsay supplies.',
  NativeUdpConstructor: "The addon's UDP socket, which hearsay supplies.",
};

export const OPAQUE_SECTION = [
  '## Internal types',
  '',
  '| Type | Description |',
  '|---|---|',
  ...Object.entries(OPAQUE).map(([name, text]) => `| \`${name}\` | ${text} |`),
  '',
].join('\n');

/** The part of TypeDoc's ReferenceType that is used here. */
export interface TypeReference {
  readonly name?: string;
  readonly package?: string;
  readonly reflection?: unknown;
  readonly refersToTypeParameter?: boolean;
}

/** True for a type of hearsay that has no entry. */
export const isUnlisted = (type: TypeReference | undefined): boolean =>
  type?.package === 'hearsay' && !type.reflection && !type.refersToTypeParameter;

export const isUndocumented = (type: TypeReference): boolean => isUnlisted(type) && !(`${type.name}` in OPAQUE);
