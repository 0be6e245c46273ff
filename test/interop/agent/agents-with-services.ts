import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { freePort } from '../helpers/children.ts';
import type { Cleanup } from '../helpers/harness.ts';
import { AgentProcess } from './agent-process.ts';

export interface ServingAgent {
  readonly process: AgentProcess;
  /** `http://127.0.0.1:7380`. */
  readonly url: string;
}

/** Starts agents of one cluster on loopback, one for each name. The first one gets `args` too. */
export async function startAgents(cleanup: Cleanup, names: readonly string[], ...args: string[]) {
  const gossip = await freePort();
  const agents: ServingAgent[] = [];
  for (const [i, name] of names.entries()) {
    const port = await freePort();
    const place = i === 0 ? ['--bind', `127.0.0.1:${gossip}`, '--alone', ...args] : ['--join', `127.0.0.1:${gossip}`];
    const agent = await AgentProcess.start(name, '--http', `${port}`, ...place);
    cleanup.add(() => agent.stop());
    agents.push({ process: agent, url: `http://127.0.0.1:${port}` });
  }
  return agents;
}

/** An HTTP server on loopback that says its name. It is what checks and Prometheus look at. */
export async function startWeb(cleanup: Cleanup, name: string): Promise<{ server: Server; port: number }> {
  const server = createServer((_, response) => response.end(`served_by{name="${name}"} 1\n`));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  cleanup.add(() => server.close());
  return { server, port: (server.address() as AddressInfo).port };
}

/** Registers a service at an agent, as programs for Consul do. */
export async function register({ url }: ServingAgent, service: object): Promise<void> {
  const body = JSON.stringify(service);
  const answer = await fetch(`${url}/v1/agent/service/register`, { method: 'PUT', body });
  if (!answer.ok) throw new Error(`${answer.status}: ${await answer.text()}`);
}
