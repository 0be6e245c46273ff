import type { Command } from 'commander';
import type { ServiceSummary } from '../agent/view/messages.ts';
import { formatHostPort } from '../util/address.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';
import { EXIT_FAILED } from './options.ts';
import { printJson } from './output.ts';
import { alignedRows } from './table.ts';
import { Terminal } from './terminal.ts';

export interface ConsulInstance {
  readonly Node: { readonly Node: string };
  readonly Service: {
    readonly ID: string;
    readonly Address: string;
    readonly Port: number;
    readonly Tags: readonly string[];
  };
  readonly Checks: readonly { readonly Status: string; readonly Output: string }[];
}

export function servicesCommand(): Command {
  return clientCommand(
    'services',
    'Lists the services that programs have registered, and those of their instances that have a problem.\nEnds with 1 when no member offers the service that you name.',
    'hearsay services\nhearsay services web',
  )
    .argument('[service]', 'list all instances of this one')
    .action(async (service: string | undefined, flags: ClientFlags) => {
      const agent = await connect(flags);
      if (service === undefined) {
        const services = await agent.json<readonly ServiceSummary[]>('GET', '/v1/hearsay/services');
        if (flags.format === 'json') printJson(services);
        else process.stdout.write(serviceRows(services));
        return;
      }
      const path = `/v1/health/service/${encodeURIComponent(service)}`;
      const instances = await agent.json<readonly ConsulInstance[]>('GET', path);
      if (flags.format === 'json') printJson(instances);
      else process.stdout.write(instanceRows(instances));
      if (instances.length > 0) return;
      process.stderr.write(
        `hearsay: no member offers ${JSON.stringify(service)}. \`hearsay services\` lists what there is\n`,
      );
      process.exitCode = EXIT_FAILED;
    });
}

function serviceRows(services: readonly ServiceSummary[]): string {
  const { red } = new Terminal().color;
  const rows = services.flatMap(({ name, instances, passing, problems }) => [
    [name, passing === instances ? `${instances} pass` : `${passing} of ${instances} pass`],
    ...problems.map(({ member, address, port, status }) => [`  ${member}`, status, formatHostPort(address, port)]),
  ]);
  return alignedRows(rows, (text) => (text === 'critical' ? red(text) : text));
}

/** The reason for a problem is there when the agent that answers runs the checks. */
function instanceRows(instances: readonly ConsulInstance[]): string {
  return alignedRows(instances.map((one) => [...instanceCells(one), onOneLine(one.Checks.at(-1)?.Output ?? '')]));
}

function onOneLine(text: string): string {
  return text.replace(/\s+/g, ' ').trim();
}

/** Member, address, health and tags of an instance. */
export function instanceCells({ Node, Service, Checks }: ConsulInstance, status = Checks.at(-1)?.Status): string[] {
  const { Address, Port, Tags } = Service;
  return [Node.Node, Port === 0 ? Address : formatHostPort(Address, Port), status ?? '', Tags.join(',')];
}
