// Keeps `@internal` members out of the published declarations, because a published name has to stay for good.

/** The internal members that releases have published, by their class or interface. Never add one. */
const RELEASED: Readonly<Record<string, readonly string[]>> = {
  Cluster: ['[ATTACH]', '[CRASH]', '[inspect.custom]'],
  ClusterAdmin: ['constructor'],
  ClusterKeys: ['constructor'],
  ClusterMap: ['constructor', 'end', 'usage'],
  EventBuffer: ['constructor', 'consumer', 'push'],
  GossipEngine: ['addOpenedPacket', 'handleLayerFrame', 'keepsBatches', 'sharedLayers', 'statusOf'],
  GossipEvent: ['isBatch'],
  Keyring: ['onChange', 'onPrimary', 'useCiphers', 'withOnly'],
  Layer: ['checksumDiffers'],
  LayerKind: ['abilities', 'deprecatedCounters'],
  LayerPort: ['allReadBatches', 'deliverBatch', 'emitBatch', 'readsBatches', 'sendOnSlices', 'setChecksum'],
  LeafMap: ['constructor'],
  LeafRegistration: ['accepted', 'constructor', 'giveUp', 'renew'],
  LeafRegistry: ['constructor'],
  MapSet: ['elementIn'],
  MemberHandle: ['arenas'],
  MemberInfo: ['announcesMaps', 'isConfirmed', 'isRepaired'],
  MultiRegister: ['valueIn'],
  NetTransport: ['keepHeartbeats'],
  Network: ['brokenSide', 'constructor', 'route', 'secondMs'],
  Owned: ['constructor'],
  Part: ['constructor'],
  Registration: ['constructor', 'end', 'hold', 'key', 'replace', 'start'],
  Registry: [
    'announce',
    'constructor',
    'end',
    'explainOwn',
    'fetchLatency',
    'follow',
    'onMemberChange',
    'onZoneChange',
  ],
  ReplicatedMap: ['changes', 'usage'],
  SendOptions: ['tail'],
  Shards: ['constructor'],
  SimLeaf: ['addPacket', 'constructor', 'driver', 'handlePackets', 'node', 'run'],
  SimNode: [
    'addEvent',
    'backlog',
    'boot',
    'clockMs',
    'constructor',
    'cpu',
    'driver',
    'dueMs',
    'end',
    'hasRightCount',
    'isProxied',
    'kernels',
    'link',
    'localMs',
    'luck',
    'maps',
    'msPerTick',
    'refusals',
    'rejoiner',
    'simMs',
    'streams',
    'table',
  ],
  StreamConnection: ['detach', 'isFlushed'],
  StreamRequest: ['link'],
  TransportHandlers: ['openedPacket'],
  TrialReport: ['packetDigest'],
  Upstream: ['constructor', 'pickOther'],
};

/** A class or an interface, as tsc prints it. */
const OWNER = /^(?:export )?(?:declare )?(?:abstract )?(?:class|interface) (\w+)[^\n]*\{\n.*?^\}$/gms;
/** A member with a doc comment. It ends with the first line at its own depth that ends with a semicolon. */
const MEMBER =
  /^ {4}\/\*\*((?:(?!\*\/).)*)\*\/\n(?= {4}(?:(?:static|readonly|get|set|private) )*([\w[\].]+)).*?^ {4}\S[^\n]*;\n/gms;

export function withoutInternalMembers(declarations: string): string {
  return declarations.replace(OWNER, (body, owner: string) =>
    body.replace(MEMBER, (member, comment: string, name: string) =>
      comment.includes('@internal') && !RELEASED[owner]?.includes(name) ? '' : member,
    ),
  );
}
