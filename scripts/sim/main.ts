// `make sim` and `make sim-swarm`: the commands `hearsay sim` and `hearsay sim-swarm`, with all kinds of trial.
import { Command } from 'commander';
import { EXIT_USAGE } from '../../src/cli/options.ts';
import { watchOutput } from '../../src/cli/output/delivery.ts';
import { SHIPPED, simCommand, swarmCommand, type TrialSet } from '../../src/cli/sim.ts';
import { TRIALS, type TrialKind } from '../../test/trials/index.ts';
import { BUNDLE, bundleTrials } from './bundle.ts';

const FLAGS = {
  soak: 'maps and the registry over a long time, through deploys, expiry and limits, against a reference model',
  changes: 'each kind of change is made once, and must reach every member soon, in about one packet',
  detector: 'proxies, firewalls, partial partitions and restarts, which must cause no false crash and no flapping',
  starved: 'some members share a host whose CPU is too slow for ten seconds, and must recover with little to spare',
  overload: 'all members share a CPU that is too slow for ten seconds, while up to half of them die',
  splits: 'members that share a slow CPU are split, evenly or not, and one dies during the healing',
  messages: 'programs that publish, broadcast and send, while one is slow, blocked or cut off',
  shards: 'hosts of shards, whose contents are followed through faults',
  actors: 'durable actors that move money while hosts and their database fail',
} satisfies Partial<Record<TrialKind, string>>;

const all: TrialSet = {
  trials: TRIALS,
  flags: { ...SHIPPED.flags, ...FLAGS },
  worker: BUNDLE,
};

const program = new Command('scripts/run scripts/sim/main.ts').exitOverride(({ exitCode }) =>
  process.exit(exitCode === 0 ? 0 : EXIT_USAGE),
);
const swarm = swarmCommand(all).hook('preAction', async () => void (await bundleTrials()));
for (const command of [simCommand(all), swarm]) program.addCommand(command.copyInheritedSettings(program));
watchOutput();
await program.parseAsync();
