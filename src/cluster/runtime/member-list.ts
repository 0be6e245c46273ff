import type { MemberInfo } from '../../core/protocol/base/types.ts';
import { TcpEndpoint } from '../../core/transport/tcp.ts';
import { type Address, formatAddress } from '../../core/util/address.ts';
import { textOf } from '../../core/util/bytes.ts';
import { HearsayError } from '../../core/util/errors.ts';
import type { Status } from '../../core/wire/constants.ts';
import { systemNonces } from '../../core/wire/crypto.ts';
import { readNodeState } from '../../core/wire/decode.ts';
import { Keyring } from '../../core/wire/keyring.ts';
import { labelBytes } from '../../core/wire/label.ts';
import { encodePushPullHeader } from '../../core/wire/messages.ts';
import { MsgpackReader } from '../../core/wire/msgpack.ts';
import { StreamEnvelope } from '../../core/wire/stream.ts';
import { parsePushPull } from '../../core/wire/stream-body.ts';
import { findSeeds } from '../input/find-seeds.ts';
import { NO_KEYS } from '../input/keys-option.ts';
import { resolveOptions } from '../input/resolve-options.ts';
import { type Member, toMember } from '../members/member.ts';
import type { ClusterOptions, RuntimeSettings } from '../options.ts';

const HEADER_BYTES_MAX = 64;
const NO_BYTES = new Uint8Array(0);

type EnvelopeSettings = Pick<
  RuntimeSettings,
  'keys' | 'label' | 'protocolVersion' | 'verifyIncoming' | 'verifyOutgoing'
>;

/**
 * Reads the member list of one node without joining its cluster. The request is a push/pull without any members, so the
 * cluster does not learn about the caller. Rejects with ERR_JOIN_FAILED when the node sends no list.
 */
export async function membersOf(
  seed: string,
  options: Pick<ClusterOptions, 'keys' | 'label'>,
  timeoutMs: number,
): Promise<readonly Member[]> {
  // The caller opens no port and reveals nothing, so it needs no key to ask another machine.
  const { settings } = resolveOptions({ keys: NO_KEYS, ...options, seeds: [seed] });
  const { others, problems } = await findSeeds([seed], () => false);
  const failures = [...problems];
  const endpoint = new TcpEndpoint({ stream: (connection) => connection.destroy() });
  try {
    for (const address of others) {
      try {
        return (await readMemberList(endpoint, address, settings, timeoutMs)).map((info) => toMember(info, ''));
      } catch (error) {
        failures.push(`${formatAddress(address)}: ${(error as Error).message}`);
      }
    }
  } finally {
    await endpoint.close();
  }
  throw new HearsayError('ERR_JOIN_FAILED', `no list of members from ${seed}. ${failures.join('; ')}`);
}

/** Reads the member list of the node at this address. Rejects when it does not arrive in time. */
export async function readMemberList(
  endpoint: TcpEndpoint,
  address: Address,
  settings: EnvelopeSettings,
  timeoutMs: number,
): Promise<readonly MemberInfo[]> {
  const envelope = envelopeOf(settings);
  const connection = await endpoint.connect(address, timeoutMs);
  return new Promise((resolve, reject) => {
    const finish = (settle: () => void): void => {
      clearTimeout(timer);
      connection.destroy();
      settle();
    };
    const fail = (why: string): void => finish(() => reject(new Error(why)));
    const timer = setTimeout(() => fail(`no answer within ${timeoutMs} ms`), timeoutMs);
    const reader = envelope.reader(false);
    connection.onData((chunk) => {
      const result = reader.push(chunk);
      if (result === 'more') return;
      if (result.kind === 'message') finish(() => resolve(parseList(result.message)));
      else fail('its answer cannot be read; it may use other keys, or another label');
    });
    connection.onEnd(() => fail('it ended the connection; it may use other keys, or another label'));
    const request = new Uint8Array(HEADER_BYTES_MAX);
    const end = encodePushPullHeader(request, 0, { nodes: 0, userStateLength: 0, join: false });
    connection.write(envelope.wrap(request.subarray(0, end), true));
  });
}

function parseList(message: Uint8Array): readonly MemberInfo[] {
  const head = parsePushPull(message);
  if (typeof head === 'number') return [];
  const reader = new MsgpackReader(message, head.nodesOffset, head.userStateOffset);
  const members: MemberInfo[] = [];
  for (let i = 0; i < head.nodes; i++) {
    const { name, addr, port, meta, incarnation, state, vsn, ext } = readNodeState(reader);
    if (!reader.ok) break;
    if (!addr) continue;
    members.push({
      name: textOf(name),
      address: { ip: addr.slice(), port },
      meta: meta?.slice() ?? NO_BYTES,
      incarnation,
      status: state as Status,
      vsn: [...(vsn ?? NO_BYTES)],
      extended: ext !== 0,
      // A push/pull member list does not say whether a member is stalled.
      stalled: false,
      replicates: false,
      statusSinceMs: 0,
      startedMs: 0,
    });
  }
  return members;
}

function envelopeOf({
  keys,
  label,
  protocolVersion,
  verifyIncoming,
  verifyOutgoing,
}: EnvelopeSettings): StreamEnvelope {
  return new StreamEnvelope({
    keyring: Keyring.create(keys, keys[0] ?? NO_BYTES),
    label: labelBytes(label),
    protocolVersion,
    verifyIncoming,
    verifyOutgoing,
    compression: false,
    skipInboundLabelCheck: false,
    nonces: systemNonces(),
  });
}
