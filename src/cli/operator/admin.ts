import type { Command } from 'commander';
import type { PruneLine, ReachabilityAnswer } from '../../agent/api/admin.ts';
import { time } from '../../agent/settings/kinds.ts';
import { printable } from '../../core/util/printable.ts';
import { EXIT_FAILED, interruptSignal, parsedAs } from '../options.ts';
import { printJson } from '../output/output.ts';
import { many, Terminal } from '../output/terminal.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

/** Up to this many members are printed by name. Any further members are only counted. */
const NAMED_MAX = 20;

export function reachabilityCommand(): Command {
  return clientCommand(
    'reachability',
    'Pings all members, and asks them whether they see the same members.\nExits with 1 when a member does not answer, or has another member list.',
    'hearsay reachability',
  ).action(async (flags: ClientFlags) => {
    const agent = await connect(flags);
    const answer = await agent.json<ReachabilityAnswer>('POST', '/v1/hearsay/reachability', { answerMs: 0 });
    const { missing, agreement } = answer;
    if (missing.length > 0 || agreement.differ > 0) process.exitCode = EXIT_FAILED;
    if (flags.format === 'json') printJson(answer);
    else process.stdout.write(conclusion(answer));
  });
}

function conclusion({ answered, missing, agreement }: ReachabilityAnswer): string {
  const { green, red } = new Terminal().color;
  if (Object.keys(answered).length + missing.length === 0) return 'there are no other members\n';
  const trips = Object.values(answered).sort((a, b) => a - b);
  const slowest = trips.length > 0 ? `, the slowest after ${trips.at(-1)?.toFixed(1)} ms` : '';
  const total = trips.length + missing.length;
  const answers = `${trips.length} of ${total} other members answer${slowest}`;
  const agree = `${agreement.answered - agreement.differ} of ${agreement.answered} members see the same members`;
  const lines = [missing.length === 0 ? green(answers) : red(`${answers}. Not: ${named(missing)}`)];
  if (missing.length > 0) {
    lines.push(
      '  Either they have just failed and will be declared dead in a moment, or packets to them are lost.',
      '  Check that UDP and TCP are open in both directions.',
    );
  }
  if (agreement.differ === 0) lines.push(green(agree));
  else {
    lines.push(
      red(`${agree}. Not: ${named(agreement.behind)}`),
      '  Membership updates do not reach them. Ask one of them: hearsay members --seed ADDRESS',
    );
  }
  return `${lines.join('\n')}\n`;
}

function named(names: readonly string[]): string {
  const rest = names.length - NAMED_MAX;
  return `${printable(names.slice(0, NAMED_MAX).join(', '))}${rest > 0 ? ` and ${rest} more` : ''}`;
}

export function rttCommand(): Command {
  return clientCommand(
    'rtt',
    'Estimates the round trip between two members, or from the agent to one. Sends nothing.',
    'hearsay rtt web-1 db-1',
  )
    .argument('<member>', 'name of a member')
    .argument('[other]', "name of another one; default: the agent's own")
    .action(async (member: string, other: string | undefined, flags: ClientFlags) => {
      const agent = await connect(flags);
      const from =
        other ??
        (await agent.json<{ readonly Config: { readonly NodeName: string } }>('GET', '/v1/agent/self')).Config.NodeName;
      const path = [member, from].map(encodeURIComponent).join('/');
      const { ms } = await agent.json<{ readonly ms: number | null }>('GET', `/v1/hearsay/rtt/${path}`);
      if (ms === null) process.exitCode = EXIT_FAILED;
      if (flags.format === 'json') printJson({ from, to: member, ms });
      else if (ms !== null) process.stdout.write(`${ms.toFixed(2)} ms\n`);
      else
        process.stderr.write(
          'hearsay: not known yet: the agent probes each member about once in as many seconds as there are members\n',
        );
    });
}

interface PruneFlags extends ClientFlags {
  readonly olderThan: number;
}

export function pruneCommand(): Command {
  return clientCommand(
    'prune',
    'Prunes failed members: all members see them as left, and stop reconnecting to them. It is rate-limited, so thousands do no harm. A member that is still alive rejoins by itself.',
    `hearsay prune --older-than 1h
hearsay prune web-7`,
  )
    .argument('[member...]', 'only these; default: all that have failed')
    .option('--older-than <time>', 'only members that failed at least this long ago', parsedAs(time()), 0)
    .action(async (members: readonly string[], flags: PruneFlags) => {
      const agent = await connect(flags);
      const terminal = new Terminal(flags.format === 'json');
      let pruned = 0;
      for (const member of members) {
        const path = `/v1/agent/force-leave/${encodeURIComponent(member)}`;
        pruned += (await agent.json<{ readonly pruned: number }>('PUT', path)).pruned;
      }
      if (members.length === 0) {
        const options = { query: { olderThanMs: String(flags.olderThan) }, signal: interruptSignal() };
        for await (const text of agent.lines('POST', '/v1/hearsay/prune', options)) {
          const line = JSON.parse(text) as PruneLine;
          if (flags.format === 'json') process.stdout.write(`${text}\n`);
          terminal.live(`${line.done} of ${line.total} failed members pruned`);
          pruned = line.pruned ?? pruned;
        }
      } else if (flags.format === 'json') printJson({ pruned });
      terminal.line(pruned === 0 ? 'no member has failed' : `${many(pruned, 'failed member')} pruned`);
    });
}
