// What becomes of output that cannot be written. A command goes on to its end, so that it still writes its other
// reports and exits with the result of its checks.
import { chmodSync, fstatSync, statSync, writeFileSync } from 'node:fs';
import { errorMessage } from '../../core/util/error-message.ts';
import { EXIT_FAILED } from '../options.ts';
import { complain } from './output.ts';

let hasLostOutput = false;
let hasStdoutFailed = false;

/** Reports output that could not be written. The command then does not exit with 0. */
export function reportLoss(destination: string, error: unknown): void {
  hasLostOutput = true;
  complain(`cannot write ${destination}: ${errorMessage(error)}`);
}

function onStdoutError(error: NodeJS.ErrnoException): void {
  if (hasStdoutFailed) return;
  hasStdoutFailed = true;
  // A reader may close its pipe when it has seen enough, as `head` does. Node's own pipes are sockets, which are reset.
  if (error.code !== 'EPIPE' && error.code !== 'ECONNRESET') reportLoss('to standard output', error);
}

/** True when nobody gets what is written to standard output. */
export function isStdoutGone(): boolean {
  // The event of a failed write comes only in the next tick.
  if (process.stdout.errored) onStdoutError(process.stdout.errored);
  return hasStdoutFailed;
}

/** On Windows, fstat() fails for some handles that can be written. */
function isFile(fd: number): boolean {
  try {
    return fstatSync(fd).isFile();
  } catch {
    return false;
  }
}

/** Call this before the first output. */
export function watchOutput(): void {
  process.stdout.on('error', onStdoutError);
  // There is no other place where this failure could be reported.
  process.stderr.on('error', () => undefined);
  process.on('exit', (code) => {
    isStdoutGone();
    if (code === 0 && hasLostOutput) process.exitCode = EXIT_FAILED;
  });
  if (!isFile(process.stdout.fd)) return;
  // Node ignores that a file has taken only a part of a write, as it does when the disk fills up.
  process.stdout._write = (chunk: Buffer, _encoding, done) => {
    try {
      writeFileSync(process.stdout.fd, chunk);
    } catch (error) {
      return done(error as Error);
    }
    done();
  };
}

/**
 * Writes a report to a file, or with "-" to standard output. Returns false when the file could not be written. `mode`
 * also applies to a file that exists already.
 */
export function writeReport(path: string, content: string | Uint8Array, mode?: number): boolean {
  try {
    if (path === '-') process.stdout.write(content);
    else {
      if (mode !== undefined && statSync(path, { throwIfNoEntry: false })?.isFile()) chmodSync(path, mode);
      writeFileSync(path, content, { mode });
    }
    return true;
  } catch (error) {
    reportLoss(path, error);
    return false;
  }
}
