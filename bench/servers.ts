import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

/** The processes that end with the benchmark. */
export const children = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of children) child.kill();
});

/** Resolves with the server's version when it is ready. */
export async function startServer(command: string, args: string[], output: 'stdout' | 'stderr'): Promise<string> {
  const server = spawn(command, args);
  await once(server, 'spawn').catch(() => Promise.reject(new Error(`cannot start ${command}; install that package`)));
  children.add(server);
  let version = '';
  for await (const line of createInterface(server[output])) {
    version ||= /version[=: ]+(\d+\.\d+\.\d+)/i.exec(line)?.[1] ?? '';
    if (/ready to accept|server is ready/i.test(line)) return version;
  }
  throw new Error(`${command} has ended`);
}
