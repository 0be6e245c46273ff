import { parseBoolean } from '../../core/util/parse.ts';
import type { SettingName } from './table.ts';

// --config accepts an existing configuration folder of Serf or Consul. This file handles those of their keys that are
// more than an alias of one of our settings (for aliases, see table.ts). A key that has no effect in hearsay causes
// only a warning.

/** Keys of Serf or Consul that map to one of our settings, each with the function that converts its value. */
export const FOREIGN_SETTINGS: Readonly<Record<string, readonly [SettingName, (value: unknown) => unknown]>> = {
  role: ['tags', (role) => ({ role })],
  encrypt: ['keys', (key) => (key === '' ? [] : key)],
  log_json: ['logFormat', (isJson) => (parseBoolean(isJson) ? 'json' : 'auto')],
};

/**
 * True when a value means "not set". Generated files use null for that. For `advertise_addr` and `node_name`, Consul
 * also accepts an empty string.
 */
export function isUnset(key: string, value: unknown): boolean {
  return value === null || (value === '' && /^(advertise_addr|node_name)$/i.test(key));
}

/** True for a setting of Consul that closes its API to clients without a token. */
export function deniesByDefault(key: string, value: unknown): boolean {
  if (/^acl_default_policy$/i.test(key)) return /^deny$/i.test(String(value));
  const entries = /^acl$/i.test(key) ? [value].flat().flatMap((block) => Object.entries(block ?? {})) : [];
  return entries.some(([name, inner]) => deniesByDefault(`acl_${name}`, inner));
}

const NO_SERVERS = 'there are no servers: all members are equal';
const NO_MESH = 'hearsay has no service mesh';
const NO_ACLS = 'hearsay has no ACLs, and enforces none; see "httpTokens"';
const NO_TLS = '"keys" encrypts between members, and "httpCertificate" turns on HTTPS';
const NO_WAN = 'datacenters are zones of one cluster; see "zone"';
const TO_STDERR = 'the log goes to standard error, from where systemd takes it';
const PROMETHEUS = 'metrics are at /metrics, for Prometheus';

/** Each entry is a reason why keys have no effect, and the keys to which it applies. A star matches any suffix. */
type Reasons = readonly (readonly [why: string, keys: string])[];

const SERF: Reasons = [
  ['hearsay always leaves on SIGTERM and SIGINT', 'leave_on_terminate skip_leave_on_interrupt'],
  ['hearsay joins again whenever it starts', 'rejoin_after_leave'],
  ['members find each other again without a snapshot', 'snapshot_path'],
  ['old events are not delivered again', 'replay_on_join'],
  ['it is always on', 'enable_compression'],
  ['network coordinates are always on', 'disable_coordinates'],
  ['hearsay never gives up', 'retry_max_attempts retry_max'],
  ['failed members are forgotten by `hearsay prune`', 'reconnect_timeout'],
  ['members that left are forgotten by themselves', 'tombstone_timeout'],
  ['use "serfPool": true', 'protocol'],
  ['commands use the unix socket and HTTP', 'rpc_addr rpc_auth'],
  [PROMETHEUS, 'statsd_addr statsite_addr'],
  [TO_STDERR, 'enable_syslog syslog_facility'],
  ['tags are kept in the settings', 'tags_file'],
  ['there is no mDNS; see "join"', 'discover mdns'],
  ['give the address of the interface in "bind"', 'interface'],
  ["hearsay does not take part in Serf's queries and events", 'query_* user_event_size_limit'],
  ['names are not restricted, and a conflict is logged', 'disable_name_resolution validate_node_names'],
];

const CONSUL: Reasons = [
  [
    NO_SERVERS,
    `server server_* bootstrap bootstrap_expect autopilot performance raft_* non_voting_server read_replica rpc
    session_ttl_min auto_config discovery_max_stale use_streaming_backend cache snapshot_agent consul ae_interval
    sync_coordinate_*`,
  ],
  ['HTTP and DNS listen at "http" and "dns"; see also "consulCompat"', 'client_addr addresses ports unix_sockets'],
  [NO_ACLS, 'acl acl_* enable_acl_replication'],
  [
    NO_TLS,
    `tls tls_* ca_file ca_path cert_file key_file auto_encrypt verify_incoming verify_incoming_* verify_outgoing
    verify_server_hostname enable_agent_tls_for_checks`,
  ],
  [NO_MESH, 'connect config_entries enable_central_service_config peering xds default_intention_policy'],
  [
    NO_WAN,
    `primary_* retry_join_wan start_join_wan retry_interval_wan retry_max_wan reconnect_timeout_wan gossip_wan
    advertise_addr_wan* serf_wan* translate_wan_addrs segment* partition locality`,
  ],
  [
    'see "bind", "advertise" and "allowedCidrs"',
    'serf_lan* advertise_addr_* advertise_reconnect_timeout tagged_addresses',
  ],
  ['see "profile" and "tuning"', 'gossip_lan'],
  ['DNS has "dnsTtl", the domains hearsay and consul, and no recursion', 'dns_config domain alt_domain recursors'],
  ['the dashboard is always on', 'ui ui_*'],
  [PROMETHEUS, 'telemetry'],
  [TO_STDERR, 'log_file log_rotate_* audit'],
  ['scripts are allowed in files, and never over HTTP', 'enable_script_checks enable_local_script_checks'],
  ['see "handlers" and `hearsay watch`', 'watches'],
  ['a member is identified by its name', 'node_id disable_host_node_id'],
  ['keys are written only to "keysFile"', 'disable_keyring_file'],
  ['SIGHUP reads the settings again', 'auto_reload_config'],
  ['the limits are fixed (docs/limits.md)', 'limits default_query_time max_query_time check_output_max_size'],
  [
    'hearsay has nothing like it',
    `disable_update_check disable_anonymous_signature disable_remote_exec disable_http_unprintable_char_filter
    discard_check_output check_update_interval enable_debug http_config pid_file license_* cloud reporting
    experiments check_deregister_interval_min check_reap_interval disable_kv_key_validation build_date revision
    version version_*`,
  ],
];

/** Returns the reason why a key of Serf or Consul has no effect here; undefined for any other key. */
export function whyUnused(key: string): string | undefined {
  const name = key.toLowerCase();
  const fits = (one: string): boolean => (one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one);
  for (const [program, reasons] of Object.entries({ Serf: SERF, Consul: CONSUL })) {
    const [why] = reasons.find(([, keys]) => keys.split(/\s+/).some(fits)) ?? [];
    if (why !== undefined) return `${key} is a setting of ${program} and has no effect here: ${why}`;
  }
  return undefined;
}
