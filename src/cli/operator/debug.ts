import { availableParallelism, freemem, loadavg, release, totalmem } from 'node:os';
import { gzipSync } from 'node:zlib';
import type { Command } from 'commander';
import { createTar } from 'nanotar';
import { type AgentClient, AgentRefused } from '../../agent/client.ts';
import { type LogLine, readableLine } from '../../agent/log.ts';
import { time } from '../../agent/settings/kinds.ts';
import { containerLimits } from '../container.ts';
import { outputFile, parsedAs } from '../options.ts';
import { writeReport } from '../output/delivery.ts';
import { printJson } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect, untilInterrupted } from './client-command.ts';

interface DebugFlags extends ClientFlags {
  readonly for: number;
}

/** The requests to the agent, by the name of the file that gets the answer. */
const ROUTES: Readonly<Record<string, string>> = {
  'agent.json': '/v1/agent/self',
  'members.json': '/v1/agent/members',
  'services.json': '/v1/hearsay/services',
  'suspicions.json': '/v1/hearsay/suspicions',
  'traffic.json': '/v1/hearsay/traffic',
  'metrics.txt': '/metrics',
};

const README = `What \`hearsay debug\` found, for a bug report.

agent.json        the agent: its state, counters and settings; keys, tokens and the arguments of commands are removed
members.json      all members as it sees them, with addresses and tags
services.json     registered services
suspicions.json   why members were declared dead, in the last hour
traffic.json      what it sent, received and dropped, in the last 15 minutes
metrics.txt       all its metrics
log.txt           its latest log lines at level debug, and those that came meanwhile
events.txt        what happened to members meanwhile, one JSON on each line
machine.json      the machine

Names, addresses and tags of members are in here. Look through it before you publish it.
`;

export function debugCommand(): Command {
  return clientCommand(
    'debug',
    'Collects what a bug report needs into one archive: state, members, metrics, the log in detail. Secrets are removed.',
    'hearsay debug\nhearsay debug --for 1m report.tar.gz',
  )
    .argument('[file]', 'the archive; default: hearsay-debug-NAME.tar.gz', outputFile)
    .option('--for <time>', 'how long the log and the events are followed', parsedAs(time()), 10_000)
    .action(async (file: string | undefined, flags: DebugFlags) => {
      const agent = await connect(flags);
      const { Config } = await agent.json<{ readonly Config: { readonly NodeName: string } }>('GET', '/v1/agent/self');
      const path = file ?? `hearsay-debug-${Config.NodeName.replace(/[^\w.-]/g, '_')}.tar.gz`;
      process.stderr.write(
        `following the log and the events for ${time().toText?.(flags.for)}; Ctrl-C ends this earlier\n`,
      );
      const found = await collect(agent, flags.for);
      const folder = path.replace(/^.*\//, '').replace(/\.tar\.gz$|\.tgz$/, '');
      const files = Object.entries(found).map(([name, data]) => ({
        name: `${folder}/${name}`,
        data,
        attrs: { mode: '600' },
      }));
      // Here "-" is the name of a file, and not standard output.
      if (!writeReport(path === '-' ? './-' : path, gzipSync(createTar(files)), 0o600)) return;
      if (flags.format === 'json') printJson({ file: path, files: Object.keys(found) });
      else
        process.stdout.write(
          `${path} has ${files.length} files. Names and addresses of members are in it: look through it before you publish it.\n`,
        );
    });
}

async function collect(agent: AgentClient, ms: number): Promise<Record<string, string>> {
  // Node 20 collects an AbortSignal.timeout() that only AbortSignal.any() refers to.
  const end = new AbortController();
  const { signal } = end;
  setTimeout(() => end.abort(), ms).unref();
  untilInterrupted().addEventListener('abort', () => end.abort());
  const query = { loglevel: 'debug', logjson: 'true' };
  const [log, events, ...answers] = await Promise.all([
    all(agent.lines('GET', '/v1/agent/monitor', { query, signal })),
    all(agent.lines('GET', '/v1/hearsay/events', { signal })),
    ...Object.entries(ROUTES).map(async ([name, path]) => [name, await answerOf(agent, path)] as const),
  ]);
  return {
    'README.txt': README,
    ...Object.fromEntries(answers),
    'log.txt': log.map((line) => `${readableLine(JSON.parse(line) as LogLine)}\n`).join(''),
    'events.txt': events.map((line) => `${line}\n`).join(''),
    'machine.json': JSON.stringify(machine(), undefined, 2),
  };
}

async function all(lines: AsyncIterable<string>): Promise<string[]> {
  const found: string[] = [];
  for await (const line of lines) found.push(line);
  return found;
}

/**
 * Fetches one answer for the report. If the agent refuses the request, this returns the error as text, so that the
 * report still contains the other answers.
 */
async function answerOf(agent: AgentClient, path: string): Promise<string> {
  try {
    const text = await agent.text('GET', path);
    return path === '/metrics' ? text : JSON.stringify(JSON.parse(text), undefined, 2);
  } catch (error) {
    if (error instanceof AgentRefused) return `${path}: ${error.message}\n`;
    throw error;
  }
}

function machine(): object {
  return {
    system: `${process.platform} ${release()} ${process.arch}`,
    node: process.version,
    processors: availableParallelism(),
    load: loadavg(),
    memory: { total: totalmem(), free: freemem() },
    container: containerLimits(),
  };
}
