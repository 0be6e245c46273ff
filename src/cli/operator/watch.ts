import type { Command } from 'commander';
import { alignedRows, printJsonText } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect, untilInterrupted } from './client-command.ts';
import { addressOf } from './services.ts';

interface ConsulInstance {
  readonly Node: { readonly Node: string };
  readonly Service: {
    readonly ID: string;
    readonly Address: string;
    readonly Port: number;
    readonly Tags: readonly string[];
  };
  readonly Checks: readonly { readonly Status: string }[];
}

interface WatchFlags extends ClientFlags {
  readonly tag?: string;
  readonly passing?: boolean;
}

export function watchCommand(): Command {
  return clientCommand(
    'watch',
    'Lists the instances of a service, then streams each change, one per line, until Ctrl-C.\nAn instance that has gone has the status gone.',
    `hearsay watch web
hearsay watch web --passing --format json | while read -r instance; do ./update.sh "$instance"; done`,
  )
    .argument('<service>', 'its name')
    .option('--tag <tag>', 'only instances with this tag')
    .option('--passing', 'only instances whose checks pass; others are gone')
    .action(async (service: string, flags: WatchFlags) => {
      const agent = await connect(flags);
      const query = { tag: flags.tag, passing: flags.passing ? 'true' : undefined };
      const path = `/v1/health/service/${encodeURIComponent(service)}`;
      let before: ReadonlyMap<string, ConsulInstance> | undefined;
      for await (const answer of agent.changes<readonly ConsulInstance[]>(path, {
        query,
        signal: untilInterrupted(),
      })) {
        const now = new Map(answer.map((one) => [`${one.Node.Node}/${one.Service.ID}`, one]));
        if (!before && now.size === 0)
          process.stderr.write(`hearsay: waiting for the first instance of ${JSON.stringify(service)}\n`);
        const changed = [...now].flatMap(([id, one]) => (shownOf(before?.get(id)) === shownOf(one) ? [] : [one]));
        const gone = [...(before ?? [])].flatMap(([id, one]) => (now.has(id) ? [] : [one]));
        print(changed, flags);
        print(gone, flags, 'gone');
        before = now;
      }
    });
}

/**
 * The fields of an instance whose changes are printed. A check's output is left out, because it may change with each
 * run.
 */
function shownOf(instance: ConsulInstance | undefined): string | undefined {
  return instance && JSON.stringify([instance.Node, instance.Service, instance.Checks.map(({ Status }) => Status)]);
}

function print(instances: readonly ConsulInstance[], { format }: WatchFlags, as?: string): void {
  if (format === 'text') process.stdout.write(alignedRows(instances.map((one) => instanceCells(one, as))));
  else {
    for (const one of instances) {
      const [member, address, status] = instanceCells(one, as);
      printJsonText(JSON.stringify({ member, address, status, tags: one.Service.Tags }));
    }
  }
}

/** Member, address, health and tags of an instance. */
function instanceCells({ Node, Service, Checks }: ConsulInstance, status = Checks.at(-1)?.Status): string[] {
  return [Node.Node, addressOf(Service.Address, Service.Port), status ?? '', Service.Tags.join(',')];
}
