import { copyFile, readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import type { AgentLog } from '../log.ts';

/** Delay between changed() and the write, ms, so that many changes share one write. save() does not wait for it. */
const DELAY_MS = 1000;
/**
 * The delay before a write is at least this many times the duration of the last write. So the agent spends at most
 * about a tenth of its time saving a large file.
 */
const DELAY_PER_WRITE = 10;
/**
 * The maximum pause before a failed write is retried, ms. The pause doubles with each failure until it reaches this.
 */
const RETRY_MS_MAX = 8000;

export const NOT_SAVED = 'it is not on disk yet';

/** The warning header for the response to a write that has taken effect, but that a crash could still lose. */
export function warningHeaders(problems: readonly string[]): Record<string, string> {
  return problems.length > 0 ? { 'x-hearsay-warning': problems.join('; ') } : {};
}

/** All files in which the agent keeps state for its next start. */
export class SavedFiles {
  readonly #log: AgentLog;
  readonly #files: SavedFile[] = [];

  constructor(log: AgentLog) {
    this.#log = log;
  }

  /** Adds a file. `write` must replace the file with the present state atomically. */
  add(path: string, write: (path: string) => Promise<unknown>): SavedFile {
    const file = new SavedFile(path, write, this.#log);
    this.#files.push(file);
    return file;
  }

  /** One line for each file that is out of date because it cannot be written. The lines contain no folder names. */
  get problems(): string[] {
    return this.#files.flatMap(({ path, problem }) => (problem ? [`${basename(path)} is not saved: ${problem}`] : []));
  }

  /** Writes what is not saved yet, in the order in which the files were added. */
  async close(): Promise<void> {
    for (const file of this.#files) await file.close();
  }
}

/** Keeps one file up to date: one write at a time, and a failed one is repeated until it succeeds. */
export class SavedFile {
  readonly path: string;
  /** Why the file is out of date: the system's error code, or a few words. */
  problem: string | undefined;
  readonly #write: (path: string) => Promise<unknown>;
  readonly #log: AgentLog;
  #isChanged = false;
  #isProtected = false;
  #isClosed = false;
  /**
   * `#last` is the latest write, whether running or queued. `#queued` is the one that has not started yet, if any. Each
   * resolves with true when it has succeeded.
   */
  #last: Promise<boolean> = Promise.resolve(true);
  #queued: Promise<boolean> | undefined;
  #timer: NodeJS.Timeout | undefined;
  #delayMs = DELAY_MS;

  constructor(path: string, write: (path: string) => Promise<unknown>, log: AgentLog) {
    this.path = path;
    this.#write = write;
    this.#log = log;
  }

  /** The state has changed. It is saved soon. */
  changed(): void {
    this.#isChanged = true;
    if (this.#isClosed || this.#isProtected) return;
    this.#timer ??= setTimeout(() => void this.save(), this.#delayMs).unref();
  }

  /** Resolves with true when all changes so far are on disk, and with false when the write has failed. */
  save(): Promise<boolean> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#isChanged && this.#queued === undefined) {
      this.#queued = this.#last.then(() => this.#writeNow());
      this.#last = this.#queued;
    }
    return this.#last;
  }

  /** Marks the file as protected: it holds state that was not loaded, so it must never be overwritten. */
  protect(problem: string, err: unknown): void {
    this.#isProtected = true;
    this.problem = problem;
    this.#log.error({ err, file: this.path }, `the file is left as it is, and nothing is saved in it: ${problem}`);
  }

  /**
   * Throws if the file must not be overwritten (see protect()). A write that has waited for the file to be loaded must
   * call this, because the load may have failed and called protect() in the meantime.
   */
  assertUnprotected(): void {
    if (this.#isProtected) throw new Error(this.problem);
  }

  /**
   * Reads the file as JSON of this `format`, and returns what `parse` makes of it. Returns undefined if it is missing or
   * unusable. A damaged file is set aside. One that cannot be read, or is from a newer version, is protected.
   */
  async load<Saved, T>(format: number, parse: (saved: Saved) => T): Promise<T | undefined> {
    try {
      const saved = JSON.parse(await readFile(this.path, 'utf8'));
      if (saved.format === format) return parse(saved);
      const err = new Error(`it has format ${saved.format}, and this version of hearsay reads ${format}`);
      if (saved.format > format) this.protect('it is from a newer version of hearsay', err);
      else await this.setAside(err);
    } catch (err) {
      const { code } = err as NodeJS.ErrnoException;
      if (code === undefined) await this.setAside(err);
      else if (code !== 'ENOENT') this.protect('it could not be loaded', err);
    }
    return undefined;
  }

  /** Keeps a copy of a file that could not be loaded completely, because the next write will replace it. */
  async setAside(err: unknown): Promise<void> {
    const copy = `${this.path}.damaged-${Date.now()}`;
    try {
      await copyFile(this.path, copy);
      this.#log.error({ err, file: this.path, copy }, 'the file could not be loaded whole; a copy of it is kept');
      this.changed();
    } catch {
      this.protect('it could not be loaded', err);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    if ((await this.save()) || this.#isProtected) return;
    this.#log.error({ file: this.path }, `the agent exits with unsaved changes: ${this.problem}`);
  }

  async #writeNow(): Promise<boolean> {
    this.#queued = undefined;
    if (this.#isProtected) return false;
    this.#isChanged = false;
    const beganMs = performance.now();
    try {
      await this.#write(this.path);
    } catch (err) {
      if (this.problem === undefined)
        this.#log.warn({ err, file: this.path }, 'the file cannot be saved; trying again');
      if (!this.#isProtected) this.problem = codeOf(err);
      this.#delayMs = Math.min(RETRY_MS_MAX, 2 * this.#delayMs);
      this.changed();
      return false;
    }
    if (this.problem !== undefined) this.#log.info({ file: this.path }, 'the file is saved again');
    this.problem = undefined;
    this.#delayMs = Math.max(DELAY_MS, DELAY_PER_WRITE * (performance.now() - beganMs));
    return true;
  }
}

/** The code of the system error behind an error. */
function codeOf(error: unknown): string {
  const { cause, code } = error as NodeJS.ErrnoException;
  return cause ? codeOf(cause) : (code ?? 'see the log');
}
