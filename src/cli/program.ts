import { readFileSync } from 'node:fs';
import { Command } from 'commander';
import { acceptAnyCase, EXIT_USAGE } from './options.ts';

const { version } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
  version: string;
};

interface Entry {
  readonly summary: string;
  /** Loads the module of the command. Only the one that runs is loaded, so that each starts quickly. */
  readonly load: () => Promise<Command>;
}

const GROUPS: Readonly<Record<string, Readonly<Record<string, Entry>>>> = {
  'Common commands:': {
    agent: {
      summary: 'run a member as a daemon, which serves the other commands',
      load: async () => (await import('./operator/agent.ts')).agentCommand(version),
    },
    members: {
      summary: 'list the members and their status',
      load: async () => (await import('./operator/members.ts')).membersCommand(),
    },
    zones: {
      summary: 'list the datacenters, and the WAN links between them',
      load: async () => (await import('./operator/zones.ts')).zonesCommand(),
    },
    programs: {
      summary: 'list the version, backend and warnings of each member',
      load: async () => (await import('./operator/programs.ts')).programsCommand(),
    },
    topics: {
      summary: 'list topics with their rates, or follow one',
      load: async () => (await import('./operator/topics.ts')).topicsCommand(),
    },
    jobs: {
      summary: 'list waiting, running and finished jobs, and the slots',
      load: async () => (await import('./operator/jobs.ts')).jobsCommand(),
    },
    shards: {
      summary: 'list shards and singletons, with their owners and handoffs',
      load: async () => (await import('./operator/shards.ts')).shardsCommand(),
    },
    top: {
      summary: 'watch the whole cluster live',
      load: async () => (await import('./operator/top.ts')).topCommand(),
    },
    join: {
      summary: 'join the cluster of another member',
      load: async () => (await import('./operator/actions.ts')).joinCommand(),
    },
    leave: {
      summary: 'leave the cluster, and stop the agent',
      load: async () => (await import('./operator/actions.ts')).leaveCommand(),
    },
    info: {
      summary: 'describe the agent: its state, counters and settings',
      load: async () => (await import('./operator/info.ts')).infoCommand(),
    },
    services: {
      summary: 'list the services, and their unhealthy instances',
      load: async () => (await import('./operator/services.ts')).servicesCommand(),
    },
    register: {
      summary: 'register a service of this machine, so that all members find it',
      load: async () => (await import('./operator/register.ts')).registerCommand(),
    },
    deregister: {
      summary: 'deregister a service',
      load: async () => (await import('./operator/register.ts')).deregisterCommand(),
    },
    drain: {
      summary: "take a member's service instances out of rotation, or put them back",
      load: async () => (await import('./operator/services.ts')).drainCommand(),
    },
    watch: {
      summary: 'list the instances of a service, then stream each change',
      load: async () => (await import('./operator/watch.ts')).watchCommand(),
    },
    monitor: {
      summary: "follow the agent's log, also in more detail than it prints",
      load: async () => (await import('./operator/monitor.ts')).monitorCommand(),
    },
  },
  'Other commands:': {
    reachability: {
      summary: 'ping all members, and find out whether they agree',
      load: async () => (await import('./operator/admin.ts')).reachabilityCommand(),
    },
    prune: {
      summary: 'prune members that have failed',
      load: async () => (await import('./operator/admin.ts')).pruneCommand(),
    },
    rtt: {
      summary: 'estimate the round trip between two members',
      load: async () => (await import('./operator/admin.ts')).rttCommand(),
    },
    keys: {
      summary: 'show and change the encryption keys of all members',
      load: async () => (await import('./operator/keys.ts')).keysCommand(),
    },
    kv: {
      summary: 'read and write the replicated KV store',
      load: async () => (await import('./operator/kv.ts')).kvCommand(),
    },
    map: {
      summary: "read and write a program's replicated map",
      load: async () => (await import('./operator/map.ts')).mapCommand(),
    },
    debug: {
      summary: 'collect what a bug report needs into one archive',
      load: async () => (await import('./operator/debug.ts')).debugCommand(),
    },
    broadcast: {
      summary: 'broadcast a text to all members, or to a topic',
      load: async () => (await import('./operator/actions.ts')).broadcastCommand(),
    },
    keygen: {
      summary: 'generate an encryption key',
      load: async () => (await import('./operator/keygen.ts')).keygenCommand(),
    },
    config: {
      summary: 'check and show the settings of the agent',
      load: async () => (await import('./operator/config.ts')).configCommand(),
    },
    completion: {
      summary: 'print a shell completion script',
      load: async () => (await import('./operator/completion.ts')).completionCommand(),
    },
    health: {
      summary: 'check whether the agent is ready, for health checks',
      load: async () => (await import('./operator/health.ts')).healthCommand(),
    },
  },
  'Demonstrations and measurements, on this machine:': {
    gossip: {
      summary: 'run a cluster: joining, a rumor, a crash, recovery',
      load: async () => (await import('./demos/gossip.ts')).gossipCommand(),
    },
    membership: {
      summary: 'run a cluster and watch what its members see',
      load: async () => (await import('./demos/membership.ts')).membershipCommand(),
    },
    'anti-entropy': {
      summary: 'show a replicated map that repairs itself: writes, a partition, divergence, healing',
      load: async () => (await import('./demos/anti-entropy.ts')).antiEntropyCommand(),
    },
    bench: {
      summary: 'compare the addon with TypeScript: kernels and a load test',
      load: async () => (await import('./bench.ts')).benchCommand(),
    },
    loadtest: {
      summary: 'start thousands of nodes, kill some, and measure when all others know',
      load: async () => (await import('./loadtest.ts')).loadTestCommand(),
    },
    sim: {
      summary: 'run one simulated cluster drawn from a seed, and check its invariants',
      load: async () => (await import('./sim.ts')).simCommand(),
    },
    'sim-swarm': {
      summary: 'run many of them on all CPU cores',
      load: async () => (await import('./sim.ts')).swarmCommand(),
    },
  },
};

/** The tree of commands. Those that are not wanted have only their name and summary. */
export async function createProgram(isWanted: (name: string) => boolean): Promise<Command> {
  const program = new Command('hearsay')
    .description("Gossip membership (SWIM), service discovery and sharding, on memberlist's wire protocol.")
    .version(version)
    .addHelpCommand(
      new Command('help').argument('[command]').description('explain a command').helpGroup('Other commands:'),
    )
    .addHelpText('after', '\nBegin with `hearsay agent` in one terminal, and `hearsay members` in another one.')
    .showSuggestionAfterError()
    .configureOutput({
      outputError: (text, write) => write(`hearsay: ${text.replace(/^error: /, '').replace(/\n\(/, ' (')}`),
    })
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : EXIT_USAGE));

  for (const [group, commands] of Object.entries(GROUPS)) {
    for (const [name, { summary, load }] of Object.entries(commands)) {
      const command = isWanted(name) ? await load() : new Command(name);
      // Subcommands inherit the program's commander settings only through copyInheritedSettings().
      for (const part of command.commands) part.copyInheritedSettings(program);
      program.addCommand(command.summary(summary).helpGroup(group).copyInheritedSettings(program));
    }
  }

  acceptAnyCase(program);
  return program;
}
