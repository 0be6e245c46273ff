// Starts processes that answer calls, for example the members of a measured cluster.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

const CALL_MS_MAX = 180_000;
/** Functions that end the running processes. */
const running = new Set();

/** Ends all processes that were started here. */
export const endAll = () => Promise.all([...running].map((kill) => kill()));

/**
 * Starts a file, given by its URL, with `options`. `hello` is its first message. `call` calls one of its
 * functions.
 */
export async function startProcess(url, options, execArgv = []) {
  const file = fileURLToPath(url);
  const child = fork(file, [JSON.stringify(options)], {
    execArgv,
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  let errors = '';
  child.stderr.on('data', (text) => (errors += text));
  const ended = once(child, 'close').then(([code, signal]) => {
    throw new Error(`${file} ${options.name ?? ''} ended with ${signal ?? `code ${code}`}\n${errors}`);
  });
  // When the process ends, possibly nobody waits for an answer.
  ended.catch(() => {});
  const kill = async () => {
    child.kill('SIGKILL');
    await ended.catch(() => {});
    running.delete(kill);
  };
  running.add(kill);
  const waiting = new Map();
  let lastId = 0;
  const [{ hello }] = await Promise.race([once(child, 'message'), ended]);
  child.on('message', ({ id, value, error }) => {
    if (error === undefined) waiting.get(id).resolve(value);
    else waiting.get(id).reject(new Error(error));
    waiting.delete(id);
  });
  const call = (name, ...args) => {
    const id = ++lastId;
    child.send({ id, name, args });
    const answer = new Promise((resolve, reject) => waiting.set(id, { resolve, reject }));
    const late = () => waiting.get(id).reject(new Error(`${file} did not answer "${name}" for three minutes`));
    const timer = setTimeout(late, CALL_MS_MAX);
    return Promise.race([answer, ended]).finally(() => clearTimeout(timer));
  };
  return { hello, pid: child.pid, call, kill };
}

/** The options with which the process was started. */
export const options = process.argv[2]?.startsWith('{') ? JSON.parse(process.argv[2]) : {};

/** The other side of startProcess: sends `hello` and answers calls until the parent is gone. */
export function serve(hello, functions) {
  process.on('message', async ({ id, name, args }) => {
    try {
      process.send({ id, value: await functions[name](...args) });
    } catch (error) {
      process.send({ id, error: error.message });
    }
  });
  process.on('disconnect', () => process.exit());
  process.send({ hello });
}
