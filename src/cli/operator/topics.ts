import type { Command } from 'commander';
import type { TopicLine } from '../../agent/api/programs.ts';
import type { AgentClient } from '../../agent/client.ts';
import { coverageOf, type ProgramsSummary, rateText } from '../../agent/view/program-words.ts';
import { alignedRows, complain, printJson, printJsonText, printLines, warn } from '../output/output.ts';
import { type ClientFlags, clientCommand, connect, untilInterrupted } from './client-command.ts';

type TopicsFlags = ClientFlags & { readonly follow?: boolean; readonly prefix?: boolean };

export function topicsCommand(): Command {
  return clientCommand(
    'topics',
    'Lists the busiest topics of the cluster, with their rates, subscribers and gaps.',
    'hearsay topics\nhearsay topics --follow orders',
  )
    .argument('[topic]', 'only this topic')
    .option('-f, --follow', "print the topic's messages until Ctrl-C")
    .option('--prefix', 'follow all topics that begin with the name; implied if it ends with one of . : /')
    .action(async (topic: string | undefined, flags: TopicsFlags, command: Command) => {
      if (flags.follow && !topic) command.error("error: option '--follow' needs the name of a topic");
      const agent = await connect(flags);
      if (flags.follow && topic) await follow(agent, topic, flags);
      else list(await agent.json<ProgramsSummary>('GET', '/v1/hearsay/programs'), topic, flags);
    });
}

function list(summary: ProgramsSummary, name: string | undefined, { format }: TopicsFlags): void {
  const topics = summary.topics.filter(({ topic }) => name === undefined || topic === name);
  const rows = [...topics, ...(topics.length > 1 ? [summary.allTopics] : [])].map((one) => [
    one.topic || '(all topics)',
    rateText(one.perSecond),
    ...[one.subscribers, one.sent, one.gaps].map(String),
  ]);
  if (format === 'json') printJson(topics);
  else if (rows.length > 0)
    process.stdout.write(alignedRows([['topic', 'messages/s', 'subscribers', 'sent', 'gaps'], ...rows]));
  else printLines([name === undefined ? 'no program uses a topic' : `${name} is not among the busiest topics`]);
  const coverage = coverageOf(summary);
  if (coverage) complain(coverage, '');
}

async function follow(agent: AgentClient, name: string, { format, prefix }: TopicsFlags): Promise<void> {
  const query = prefix || /[.:/]$/.test(name) ? { name, prefix: 'true' } : { name };
  for await (const text of agent.lines('GET', '/v1/hearsay/topic', { query, signal: untilInterrupted() })) {
    const line = JSON.parse(text) as TopicLine;
    if (line.kind === 'listening') complain(`following ${JSON.stringify(name)}`);
    else if (format === 'json') printJsonText(text);
    else if (line.kind === 'gap') warn(`messages may be missing here (${line.reason})`);
    else if (line.kind === 'dropped') warn(`${line.count} messages were dropped, because this reader is too slow`);
    else {
      const data = line.encoding === 'utf8' ? line.data : `(base64) ${line.data}`;
      printLines([`${new Date(line.at).toISOString()}  ${line.from}  ${line.topic ? `${line.topic}  ` : ''}${data}`]);
    }
  }
}
