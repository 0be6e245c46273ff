import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));

/**
 * Runs Node in the repository's root. Resolves with its exit code and all that it printed. The order between its
 * two outputs is not fixed.
 * @param {readonly string[]} args
 * @param {{ env?: Record<string, string>, stdin?: string }} [options]
 * @returns {Promise<{ code: number | null, output: string }>}
 */
export function runNode(args, { env, stdin = '' } = {}) {
  const child = spawn(process.execPath, args, { cwd: root, env: { ...process.env, ...env } });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding('utf8').on('data', (text) => (output += text));
  // A program may end without reading its input.
  child.stdin.on('error', () => {}).end(stdin);
  return new Promise((resolve, reject) => child.on('error', reject).on('close', (code) => resolve({ code, output })));
}
