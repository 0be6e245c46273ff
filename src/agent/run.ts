import { writeSync } from 'node:fs';
import type { HearsayError } from '../index.ts';
import { Agent, type AgentSetup } from './agent.ts';
import { watchLookups } from './seeds/lookups.ts';

const STDERR = 2;
/** Further members that `--dev` starts. */
const DEV_NAMES = ['dev-2', 'dev-3'];

/** Runs an agent as a process of its own, until a signal ends it. Resolves with the exit code. */
export async function runAgent(setup: AgentSetup, isDev: boolean): Promise<number> {
  const agents: Agent[] = [];
  const ending = new AbortController();
  const hasLookups = watchLookups();
  const leave = (signal: string): void => {
    if (ending.signal.aborted) process.exit(1);
    ending.abort(signal);
    agents[0]?.log.info({ signal }, 'leaving the cluster; a second signal exits at once');
    for (const agent of agents) void agent.leave();
  };
  process.on('SIGINT', leave);
  process.on('SIGTERM', leave);
  process.on('SIGHUP', () => {
    // SIGHUP usually asks for a reload. But a terminal that closes sends it too, and then the agent must leave.
    if (process.stderr.isTTY && isTerminalGone()) leave('SIGHUP');
    else for (const agent of agents) void agent.reload().catch(() => undefined);
  });
  // Ignore write errors, so that the agent keeps running when the reader of its log closes the pipe.
  process.stderr.on('error', () => undefined);
  const code = await live(agents, setup, isDev, ending.signal);
  if (code === 0 && ending.signal.aborted && hasLookups()) {
    // process.exit() would wait for the running DNS lookup (see watchLookups()). So remove our handler and send SIGTERM
    // to ourselves, whose default action ends the process at once.
    process.removeAllListeners('SIGTERM');
    process.kill(process.pid, 'SIGTERM');
  }
  return code;
}

/** Starts the agents and waits for their end. Aborting `ending` cancels a start that is still in progress. */
async function live(agents: Agent[], setup: AgentSetup, isDev: boolean, ending: AbortSignal): Promise<number> {
  const first = await Agent.start(isDev ? devSetup(setup, 'dev-1') : setup, ending).catch((error: HearsayError) => {
    if (error.code !== 'ERR_ABORTED') throw error;
  });
  if (!first) return 0;
  agents.push(first);
  if (isDev && !ending.aborted) {
    const seed = first.cluster.self.address;
    agents.push(...(await Promise.all(DEV_NAMES.map((name) => Agent.start(devSetup(setup, name, seed))))));
  }
  first.welcome();
  if (ending.aborted) for (const agent of agents) void agent.leave();
  try {
    await Promise.all(agents.map(({ ended }) => ended));
    return 0;
  } catch {
    // The reason has already been logged.
    return 1;
  }
}

/**
 * The setup of a `--dev` member. It keeps nothing, is reachable only from this machine, and joins no agent outside its
 * own development cluster.
 */
function devSetup({ version, settings, readAgain }: AgentSetup, name: string, seed?: string): AgentSetup {
  const adapt = (read: AgentSetup['settings']): AgentSetup['settings'] => ({
    ...read,
    values: {
      ...read.values,
      name,
      bind: '127.0.0.1:0',
      ...(seed === undefined
        ? { alone: true }
        : { join: [seed], http: 'off', dns: 'off', metrics: undefined, handlers: undefined, logLevel: 'warn' }),
    },
  });
  return { version, settings: adapt(settings), readAgain: () => adapt(readAgain()), isDev: true };
}

function isTerminalGone(): boolean {
  try {
    writeSync(STDERR, '');
    return false;
  } catch {
    return true;
  }
}
