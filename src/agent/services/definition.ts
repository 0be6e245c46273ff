import { parseAddressParts } from '../../core/util/address.ts';
import { parseChoice } from '../../core/util/parse.ts';
import { encodeRecord } from '../../features/registry/record.ts';
import { toAnnounced } from '../../features/registry/registration.ts';
import { shownUrl } from '../checks/target.ts';
import { joinedObject } from '../input/syntax.ts';
import { type Author, Fields, isBlank } from './fields.ts';

interface Connection {
  readonly address: string;
  readonly usesTls: boolean;
  readonly verifiesTls: boolean;
  /** The host name to expect in the server's certificate, if it differs from the host in the address. */
  readonly tlsName?: string;
}

/** How a check finds out whether something works. */
export type CheckWay =
  | {
      readonly type: 'http';
      readonly url: string;
      readonly method: string;
      readonly headers: Readonly<Record<string, readonly string[]>>;
      readonly body: string;
      readonly followsRedirects: boolean;
      readonly verifiesTls: boolean;
      readonly tlsName: string;
    }
  | ({ readonly type: 'tcp' } & Connection)
  | ({ readonly type: 'grpc' } & Connection)
  /** Its status must be reported within this time. */
  | { readonly type: 'ttl'; readonly ttlMs: number }
  /** A check whose status never changes until the check is removed. */
  | { readonly type: 'fixed' }
  /**
   * A check that mirrors the health of another service: a local one, given by its id, or one of another member, given
   * by its name.
   */
  | { readonly type: 'alias'; readonly service: string; readonly node: string }
  | { readonly type: 'script'; readonly args: readonly string[] };

export type CheckStatus = 'passing' | 'warning' | 'critical';

export interface CheckDefinition {
  readonly id: string;
  /** '' when the check is about the whole member. */
  readonly serviceId: string;
  readonly name: string;
  readonly notes: string;
  readonly way: CheckWay;
  readonly everyMs: number;
  readonly timeoutMs: number;
  /** The initial status, which applies until there is a first result. */
  readonly status: CheckStatus;
  /** The number of consecutive results needed to change to each status. 0 acts like 1. */
  readonly successBeforePassing: number;
  readonly failuresBeforeWarning: number;
  readonly failuresBeforeCritical: number;
  /** The service is deregistered once this check has been critical for this long, ms; 0 = never. */
  readonly deregisterAfterMs: number;
}

/** Further addresses of a service by purpose, such as `wan`. */
export type TaggedAddresses = Readonly<Record<string, { readonly Address: string; readonly Port: number }>>;

export interface ServiceDefinition {
  readonly id: string;
  readonly name: string;
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  /** The service's address; '' means the address of this agent. */
  readonly address: string;
  readonly port: number;
  readonly weight: number;
  /** These two fields have no effect here. They are only stored and returned to clients. */
  readonly taggedAddresses?: TaggedAddresses;
  readonly enableTagOverride?: boolean;
  readonly checks: readonly CheckDefinition[];
}

const TIMEOUT_MS = 10_000;
const EVERY_MIN_MS = 1000;
const DEREGISTER_MIN_MS = 60_000;
const NO_MESH = 'hearsay has no service mesh';
export const STATUSES: readonly CheckStatus[] = ['passing', 'warning', 'critical'];

/** Reads the service that Consul's clients and configuration files describe. Throws ERR_ARGUMENT_INVALID. */
export function readService(value: unknown, author: Author): ServiceDefinition {
  const fields = new Fields(value, author);
  const name = fields.text('Name');
  const id = fields.text('ID') || name;
  const [check, checks] = [fields.value('Check'), fields.value('Checks')];
  const weights = new Fields(fields.object('Weights'), author);
  const service = {
    id,
    name,
    tags: fields.words('Tags'),
    meta: fields.pairs('Meta'),
    address: fields.text('Address').replace(/^\[(.*)\]$/, '$1'),
    port: fields.number('Port', 0),
    weight: weights.number('Passing', 1),
    ...taggedAddressesOf(fields, author),
    ...(fields.isTrue('EnableTagOverride') ? { enableTagOverride: true } : {}),
  };
  if (name === '') fields.complain('Name: a service needs one');
  if (author.isFile && !isBlank(fields.value('Connect')))
    author.warn?.(`connect is skipped: ${NO_MESH}, so ${name} gets no sidecar, no mutual TLS and no upstreams`);
  fields.refuse(['Ports'], 'a service has one Port here; define a service for each');
  fields.refuse(['Kind', 'Connect', 'Proxy'], NO_MESH);
  fields.refuse(['SocketPath'], 'other members cannot reach a socket of this machine; give a Port');
  fields.ignore('Namespace', 'Partition', 'Locality', 'Token');
  weights.ignore('Warning');
  weights.finish('Weights object');
  fields.finish('service');
  // Encode the record once to validate it, so that `hearsay config check` also finds what the registry would refuse.
  encodeRecord(toAnnounced({ ...service, host: service.address }, Date.now()));
  const all = [check, checks].flat().filter((one) => !isBlank(one));
  return {
    ...service,
    checks: all.map((one, i) => ({
      ...readCheck(one, author, { id: `service:${id}${all.length > 1 ? `:${i + 1}` : ''}`, name }),
      serviceId: id,
    })),
  };
}

function taggedAddressesOf(service: Fields, author: Author): Pick<ServiceDefinition, 'taggedAddresses'> {
  const pairs = Object.entries(service.object('TaggedAddresses')).map(([name, value]) => {
    const fields = new Fields(joinedObject(value), author);
    const address = { Address: fields.text('Address'), Port: fields.number('Port', 0) };
    fields.finish('tagged address');
    return [name, address] as const;
  });
  return pairs.length === 0 ? {} : { taggedAddresses: Object.fromEntries(pairs) };
}

/** Reads one check. `of` is its service, which provides the default name and id. */
export function readCheck(
  value: unknown,
  author: Author,
  of?: { readonly id: string; readonly name: string },
): CheckDefinition {
  const fields = new Fields(value, author);
  const name = fields.text('Name') || (of ? `Service '${of.name}' check` : '');
  const id = fields.text('CheckID') || fields.text('ID') || (of?.id ?? name);
  const status = fields.text('Status') || 'critical';
  const known = parseChoice(status, STATUSES);
  const deregisterMs = fields.time('DeregisterCriticalServiceAfter');
  const failuresBeforeCritical = fields.number('FailuresBeforeCritical', 0);
  const everyMs = fields.time('Interval');
  const way = wayOf(fields, author);
  const check = {
    id,
    serviceId: fields.text('ServiceID'),
    name,
    notes: fields.text('Notes'),
    everyMs: Math.max(EVERY_MIN_MS, everyMs),
    timeoutMs: fields.time('Timeout') || TIMEOUT_MS,
    status: known ?? 'critical',
    successBeforePassing: fields.number('SuccessBeforePassing', 0),
    failuresBeforeWarning: fields.number('FailuresBeforeWarning', failuresBeforeCritical),
    failuresBeforeCritical,
    deregisterAfterMs: deregisterMs === 0 ? 0 : Math.max(DEREGISTER_MIN_MS, deregisterMs),
  };
  if (id === '') fields.complain('Name: a check needs one');
  if (!known) fields.complain(`Status: expected passing, warning or critical, got ${status}`);
  if (way && way.type !== 'ttl' && way.type !== 'alias' && everyMs === 0)
    fields.complain('Interval: says how often to check, such as "10s"');
  if (way?.type === 'script' && !author.allowsScripts)
    fields.complain(
      'Args: scripts are taken from the configuration files of the agent only, because over HTTP anybody could run programs',
    );
  if (!way)
    fields.complain('expected one of HTTP, TCP, GRPC, TTL, AliasService, AliasNode and Args, which says how to check');
  fields.ignore('Namespace', 'Partition', 'OutputMaxSize', 'Token');
  // Consul uses the shell only for checks in containers.
  if (way?.type === 'script') fields.ignore('Shell');
  fields.refuse(['DockerContainerID', 'Shell', 'H2PING', 'UDP', 'OSService', 'Script'], 'hearsay has no such check');
  fields.finish('check');
  return { ...check, way: way as CheckWay };
}

function wayOf(fields: Fields, { isFile, warn }: Author): CheckWay | undefined {
  const ttlMs = fields.time('TTL');
  const [url, tcp, grpc] = [fields.text('HTTP'), fields.text('TCP'), fields.text('GRPC')];
  const [service, node] = [fields.text('AliasService'), fields.text('AliasNode')];
  const args = [...fields.texts('Args'), ...fields.texts('ScriptArgs')];
  const http = {
    method: fields.text('Method').toUpperCase() || 'GET',
    headers: fields.lists('Header'),
    body: fields.text('Body'),
    followsRedirects: !fields.isTrue('DisableRedirects'),
    tlsName: fields.text('TLSServerName'),
  };
  const verifiesTls = !fields.isTrue('TLSSkipVerify');
  const [tcpTls, grpcTls] = [fields.isTrue('TCPUseTLS'), fields.isTrue('GRPCUseTLS')];
  fields.ignore('H2PingUseTLS');
  const given = { HTTP: url, TCP: tcp, GRPC: grpc, TTL: ttlMs, Args: args.length, Alias: service || node };
  const ways = Object.entries(given).flatMap(([name, value]) => (value ? [name] : []));
  if (ways.length > 1) {
    const problem = `${ways.join(' and ')}: a check has one kind; write a check for each`;
    if (isFile) fields.complain(problem);
    else warn?.(`${problem}. Only ${ways[0]} is checked`);
  }
  if (url) {
    if (/^https?:$/.test(URL.canParse(url) ? new URL(url).protocol : ''))
      return { type: 'http', url, verifiesTls, ...http };
    fields.complain(`HTTP: expected a URL such as http://127.0.0.1:8080/health, got ${shownUrl(url)}`);
  }
  for (const [name, address] of Object.entries({ TCP: tcp, GRPC: grpc.split('/')[0] })) {
    if (address && !hasPort(address))
      fields.complain(`${name}: expected a host and a port such as 127.0.0.1:5432, got ${address}`);
  }
  const tls = { verifiesTls, ...(http.tlsName === '' ? {} : { tlsName: http.tlsName }) };
  if (tcp) return { type: 'tcp', address: tcp, usesTls: tcpTls, ...tls };
  if (grpc) return { type: 'grpc', address: grpc, usesTls: grpcTls, ...tls };
  if (ttlMs > 0) return { type: 'ttl', ttlMs };
  if (args.length > 0) return { type: 'script', args };
  if (service || node) return { type: 'alias', service, node };
  return undefined;
}

/** True for an address with a port, such as `db:5432`, or `:5432` for this machine. */
function hasPort(address: string): boolean {
  const { host, port } = parseAddressParts(address) ?? {};
  return host !== undefined && port !== undefined;
}
