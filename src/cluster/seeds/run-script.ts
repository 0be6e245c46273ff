import { whenAborted } from '../../core/util/deadline.ts';

/** By default, only this many bytes at the end of each output stream are kept, as in Serf. */
const OUTPUT_BYTES = 8 * 1024;
/** How long to wait for the output to close after a script has exited, ms. A child process may still hold it open. */
const LINGER_MS = 200;

export interface ScriptOptions {
  /** Variables beside those of scriptEnvironment(). */
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string | Uint8Array;
  /** After this time, the script and all processes that it has started are killed, ms. */
  readonly timeoutMs: number;
  /** How many bytes at the end of stdout, and of stderr, are kept. */
  readonly outputBytes?: number;
  /** Kills the script. */
  readonly signal?: AbortSignal;
}

export interface ScriptResult {
  /** What went wrong, for people; undefined when the script ended with code 0. */
  readonly problem: string | undefined;
  /** null when it was killed or did not start. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command line in the system's shell, or a program with its arguments. Never rejects. */
export async function runScript(script: string | readonly string[], options: ScriptOptions): Promise<ScriptResult> {
  try {
    return await run(script, options);
  } catch (error) {
    return { problem: `it did not start: ${(error as Error).message}`, code: null, stdout: '', stderr: '' };
  }
}

function run(
  script: string | readonly string[],
  { env, input = '', timeoutMs, outputBytes = OUTPUT_BYTES, signal }: ScriptOptions,
): Promise<ScriptResult> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const isWindows = process.platform === 'win32';
    // The script gets its own process group, so that the shell's children can be killed with it.
    const [file, args] = typeof script === 'string' ? [script, []] : [script[0] as string, script.slice(1)];
    const shell = typeof script === 'string';
    const { spawn } = process.getBuiltinModule('node:child_process');
    const child = spawn(file, args, {
      shell,
      env: { ...scriptEnvironment(), ...env },
      detached: !isWindows,
      windowsHide: true,
    });
    // When the system cannot start another process, the error arrives asynchronously, and the child has no streams.
    child.on('error', reject);
    const stdout = tail(child.stdout, outputBytes);
    const stderr = tail(child.stderr, outputBytes);
    // Ignore write errors (EPIPE), because a script may exit without reading its input.
    child.stdin.on('error', () => undefined);
    child.stdin.end(input);

    let problem: string | undefined;
    const kill = (why: string): void => {
      problem ??= why;
      try {
        if (child.pid !== undefined) process.kill(isWindows ? child.pid : -child.pid, 'SIGKILL');
      } catch {
        // The process has already exited.
      }
    };
    const timer = setTimeout(() => kill(`it took longer than ${timeoutMs / 1000} s and was killed`), timeoutMs);
    const forget = whenAborted(signal, () => kill('it was killed, because the member stops'));
    child.once('exit', (code, killedBy) => {
      clearTimeout(timer);
      forget();
      if (code !== 0) problem ??= killedBy ? `it was ended by ${killedBy}` : `it exited with code ${code}`;
      const lingering = setTimeout(() => {
        child.stdout.destroy();
        child.stderr.destroy();
      }, LINGER_MS);
      child.once('close', () => {
        clearTimeout(lingering);
        resolve({ problem, code, stdout: stdout(), stderr: stderr() });
      });
    });
  });
}

/** What every script inherits: the variables of this process, without the keys and tokens of hearsay. */
function scriptEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^HEARSAY_.*(KEY|TOKEN)/i.test(name)));
}

/** Keeps the last bytes of a stream. */
function tail(stream: NodeJS.ReadableStream, bytesMax: number): () => string {
  let kept = Buffer.alloc(0);
  // After a failed read, the script's exit still tells the result.
  stream.on('error', () => undefined);
  stream.on('data', (piece: Buffer) => {
    kept = Buffer.concat([kept, piece]).subarray(-bytesMax);
  });
  return () => kept.toString('utf8');
}
