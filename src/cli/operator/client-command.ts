import { Command, Option } from 'commander';
import { AgentClient } from '../../agent/client.ts';
import { COMMAND_VARIABLES, InputError, readTextOrInput, variable, withoutLineEnds } from '../../agent/input/text.ts';
import { interruptSignal } from '../options.ts';
import { warn } from '../output/output.ts';

/** Flags of all commands that talk to an agent. */
export interface ClientFlags {
  readonly agent?: string;
  readonly httpAddr?: string;
  readonly httpTokenFile?: string;
  readonly format: 'text' | 'json';
}

/** Makes a command that talks to an agent, with examples in its help. */
export function clientCommand(name: string, description: string, examples: string): Command {
  return new Command(name)
    .description(description)
    .addOption(new Option('--format <format>', 'output format').choices(['text', 'json']).default('text'))
    .addOption(agentOption('--agent <name>', 'ask this agent of this machine instead of the first', 'HEARSAY_AGENT'))
    .addOption(agentOption('--http-addr <address>', 'ask the agent at this address', 'HEARSAY_HTTP_ADDR'))
    .addOption(
      agentOption(
        '--http-token-file <file>',
        'file with the token for that; also HEARSAY_HTTP_TOKEN, the token itself',
      ),
    )
    .addHelpText('after', `\n${examples.includes('\n') ? 'Examples' : 'Example'}:\n${examples.replace(/^/gm, '  ')}`);
}

function agentOption(flags: string, description: string, variable?: string): Option {
  return new Option(flags, variable ? `${description}; also ${variable}` : description).helpGroup('Which agent:');
}

/** Connects to the agent that the flags name. Without such flags, the environment variables select the agent. */
export async function connect(flags: Omit<ClientFlags, 'format'>): Promise<AgentClient> {
  await warnOfVariables();
  const agent = flags.agent || (flags.httpAddr ? undefined : variable('HEARSAY_AGENT'));
  const address = agent ? undefined : (flags.httpAddr || variable('HEARSAY_HTTP_ADDR'))?.trim();
  return AgentClient.find({ agent: agent && withoutLineEnds(agent), address, token: await tokenOf(flags) });
}

/**
 * Warns about unknown `HEARSAY_*` variables. The check needs the table of settings, and importing that table loads the
 * whole library. So the import happens only when there is a variable to look up.
 */
async function warnOfVariables(): Promise<void> {
  if (!Object.keys(process.env).some((name) => /^hearsay_/i.test(name) && !COMMAND_VARIABLES.includes(name))) return;
  const { unknownVariables } = await import('../../agent/settings/variables.ts');
  for (const warning of unknownVariables(process.env)) warn(warning);
}

/**
 * Reads the HTTP token. The file may be the agent's own token file, with comments and several tokens; the first is
 * used.
 */
async function tokenOf({ httpTokenFile }: Pick<ClientFlags, 'httpTokenFile'>): Promise<string | undefined> {
  let token = variable('HEARSAY_HTTP_TOKEN')?.trim();
  if (httpTokenFile !== undefined) {
    const { tokensIn } = await import('../../agent/input/secrets.ts');
    [token] = tokensIn(await readTextOrInput(httpTokenFile), warn);
    if (token === undefined) throw new InputError(`${httpTokenFile} holds no token`);
  }
  if (token === undefined || /^[!-~\u00a1-\u00ff]+$/.test(token)) return token;
  throw new InputError(
    `${httpTokenFile ?? 'HEARSAY_HTTP_TOKEN'}: expected one token, without spaces or control characters`,
  );
}

/**
 * The signal of a command that prints until it is ended. It aborts at Ctrl-C, which does not count as a failure, and
 * when standard output can no longer be written.
 */
export function untilInterrupted(): AbortSignal {
  const controller = new AbortController();
  process.stdout.once('error', () => controller.abort());
  return interruptSignal(controller);
}
