import { systemClock } from '../../cluster/bridge/system-clock.ts';
import { formatHostPort } from '../../core/util/address.ts';
import type { AgentContext } from '../context.ts';
import { addressOf } from '../settings/options.ts';
import type { Settings } from '../settings/table.ts';
import { Names } from './names.ts';
import { DnsResponder } from './responder.ts';
import { DnsServer } from './server.ts';

/** The port of Consul's agents. */
const PORT = 8600;

/** Where DNS listens. undefined: the settings want none. */
export function dnsAddress({ dns, consulCompat }: Pick<Settings, 'dns' | 'consulCompat'>, advertised?: string) {
  return dns === 'off' || (dns === undefined && !consulCompat)
    ? undefined
    : addressOf(dns ?? String(PORT), PORT, advertised);
}

/**
 * Starts the agent's DNS server. Resolves with undefined if the settings ask for none. Rejects with ERR_BIND_FAILED
 * when the configured address is taken.
 */
export async function startDns(
  agent: AgentContext,
  { dns, dnsTtl, consulCompat }: Pick<Settings, 'dns' | 'dnsTtl' | 'consulCompat'>,
): Promise<DnsServer | undefined> {
  const address = dnsAddress({ dns, consulCompat }, agent.cluster.self.host);
  if (!address) return undefined;
  const { host, port } = address;
  const { cluster, catalog, log } = agent;
  const responder = new DnsResponder(new Names(cluster, catalog, systemClock(true)), {
    domains: consulCompat ? ['consul', 'hearsay'] : ['hearsay'],
    ttl: Math.floor(dnsTtl / 1000),
    // If we listen on a wildcard address, give resolvers the member's own address as that of the name server.
    server: /^(0\.0\.0\.0|::)$/.test(host) ? cluster.self.host : host,
  });
  try {
    const server = await DnsServer.listen({
      host,
      port,
      answer: (...question) => responder.answer(...question),
      onFault: (err) => log.error({ err }, 'DNS server error'),
    });
    agent.metricSources.push(() => responder.metrics());
    log.info(
      { address: formatHostPort(server.host, server.port) },
      `DNS finds services and members, such as ${cluster.name}.node.hearsay`,
    );
    return server;
  } catch (error) {
    // The bind may have failed because a Consul agent on this machine holds the default DNS port. So fail only if the
    // operator has configured the address, and otherwise just warn.
    if (dns !== undefined) throw error;
    log.warn({}, `${(error as Error).message}. Is there a Consul? --dns names another address`);
    return undefined;
  }
}
