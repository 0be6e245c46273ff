import type { Command } from 'commander';
import { type AgentClient, AgentRefused } from '../../agent/client.ts';
import type { CheckOutput, ServiceDetails, ServiceInstance, ServiceSummary } from '../../agent/view/messages.ts';
import { formatHostPort } from '../../core/util/address.ts';
import { EXIT_FAILED } from '../options.ts';
import { alignedRows, complain, printJson, printLines } from '../output/output.ts';
import { many, Terminal } from '../output/terminal.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

/**
 * Maximum number of a service's instances that are shown with the reason for their status. The number is limited
 * because each reason must be fetched from the instance's member.
 */
const REASONS_MAX = 20;

export function servicesCommand(): Command {
  return clientCommand(
    'services',
    'Lists the services, and those of their instances that have a problem.\nExits with 1 when a service has no passing instance, also after its last one has crashed.',
    'hearsay services\nhearsay services web',
  )
    .argument('[service]', 'list all instances of this one, and why they do not pass')
    .action(async (service: string | undefined, flags: ClientFlags) => {
      const agent = await connect(flags);
      const problems = await (service === undefined ? showAll(agent, flags) : showOne(agent, service, flags));
      for (const problem of problems) complain(problem);
      if (problems.length > 0) process.exitCode = EXIT_FAILED;
    });
}

const isDownText = (name: string): string => `${JSON.stringify(name)} has no passing instance`;

/** Prints all services, and returns the problems that it has found. */
async function showAll(agent: AgentClient, { format }: ClientFlags): Promise<string[]> {
  const services = await agent.json<readonly ServiceSummary[]>('GET', '/v1/hearsay/services');
  const rows = services.flatMap(({ name, isDown, instances, passing, problems }) => [
    [name, passing === instances ? `${instances} pass` : `${passing} of ${instances} pass`, isDown ? 'down' : ''],
    ...problems.map((one) => [`  ${one.member}`, one.status, addressOf(one.address, one.port)]),
  ]);
  if (format === 'json') printJson(services);
  else process.stdout.write(paintedRows(rows));
  return services.filter(({ isDown }) => isDown).map(({ name }) => isDownText(name));
}

/**
 * Prints one service, and returns the problems that it has found. The JSON format is the answer of Consul's API, which
 * lacks the instances of failed members.
 */
async function showOne(agent: AgentClient, name: string, { format }: ClientFlags): Promise<string[]> {
  if (format === 'json') printJson(await agent.json('GET', `/v1/health/service/${encodeURIComponent(name)}`));
  const service = await agent
    .json<ServiceDetails>('GET', `/v1/hearsay/services/${encodeURIComponent(name)}`)
    .catch((error) => {
      if (!(error instanceof AgentRefused) || error.status !== 404) throw error;
    });
  if (!service) return [`no member offers ${JSON.stringify(name)}. \`hearsay services\` lists what there is`];
  if (format === 'text') {
    const rows = service.instances.map(async (one, i) => {
      const reason = i < REASONS_MAX ? await reasonOf(agent, one) : '';
      return [one.member, addressOf(one.address, one.port), one.status, one.tags.join(','), reason];
    });
    process.stdout.write(paintedRows(await Promise.all(rows)));
  }
  return service.isDown ? [isDownText(name)] : [];
}

async function reasonOf(agent: AgentClient, { id, status }: ServiceInstance): Promise<string> {
  if (status === 'passing') return '';
  if (status === 'failed') return 'its member has failed or is unreachable';
  try {
    const { output } = await agent.json<CheckOutput>('GET', `/v1/hearsay/check/${encodeURIComponent(id)}`);
    return output.replace(/\s+/g, ' ').trim();
  } catch (error) {
    if (error instanceof AgentRefused) return error.message;
    throw error;
  }
}

function paintedRows(rows: readonly (readonly string[])[]): string {
  const { red } = new Terminal().color;
  return alignedRows(rows, (text, column) =>
    column > 0 && ['critical', 'failed', 'down'].includes(text) ? red(text) : text,
  );
}

/** Formats an instance's address. A service may have no port. */
export function addressOf(host: string, port: number): string {
  return port === 0 ? host : formatHostPort(host, port);
}

export function drainCommand(): Command {
  return clientCommand(
    'drain',
    "Takes a member's service instances out of rotation, also those that a program has registered. They keep running, and stay drained until --undo or until their process restarts.",
    'hearsay drain web-3\nhearsay drain web-3 mail\nhearsay drain web-3 --undo\nhearsay drain web-3 --shards',
  )
    .argument('<member>', 'name of the member that runs them')
    .argument('[service]', 'only the instances of this service')
    .option('--undo', 'put them back')
    .option('--shards', 'also hand its shards and singletons over; only a restart undoes that')
    .action(
      async (
        member: string,
        service: string | undefined,
        flags: ClientFlags & { readonly undo?: boolean; readonly shards?: boolean },
      ) => {
        const agent = await connect(flags);
        const query = { service, undo: flags.undo ? '' : undefined, shards: flags.shards ? '' : undefined };
        const path = `/v1/hearsay/drain/${encodeURIComponent(member)}`;
        const answer = await agent.json<{ readonly instances: number; readonly shards?: number }>('PUT', path, {
          query,
        });
        const shards =
          answer.shards === undefined ? [] : [`${many(answer.shards, 'shard')} moving; see hearsay shards`];
        if (flags.format === 'json') printJson(answer);
        else
          printLines([
            `${many(answer.instances, 'instance')} of ${member} ${flags.undo ? 'put back' : 'drained'}`,
            ...shards,
          ]);
      },
    );
}
