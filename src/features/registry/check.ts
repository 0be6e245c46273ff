import { connect } from 'node:net';
import { formatHostPort } from '../../core/util/address.ts';
import type { Clock } from '../../core/util/clock.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';

/**
 * A health check as a function. The check fails when the function throws or times out. At the timeout, `signal` aborts.
 */
export type CheckFunction = (signal: AbortSignal) => unknown;

/**
 * A health check: a function that throws on failure, an HTTP path or URL (passes with 200 to 399), or a TCP
 * port. It runs every `everyMs` (default 5000), and fails after `timeoutMs` (default 2000).
 */
export type Check =
  | CheckFunction
  | ((
      | { readonly run: CheckFunction }
      /**
       * A path of the instance, such as '/healthz', or a whole URL. Passes with any status from 200 to 399.
       */
      | { readonly http: string }
      /** A port on the host of the instance. Passes when it accepts a connection. */
      | { readonly tcp: number }
    ) & {
      /** Pause between two checks, ms. Default 5000. */
      readonly everyMs?: number | undefined;
      /** A check that takes longer fails, ms. Default 2000. */
      readonly timeoutMs?: number | undefined;
    });

const EXPECTED = "check: expected a function, { run: function }, { http: '/path' } or { tcp: port }";
const FIELDS = ['run', 'http', 'tcp', 'everyMs', 'timeoutMs'];
const EVERY_MS = 5000;
const TIMEOUT_MS = 2000;
/**
 * The maximum number of consecutive passes that a flapping check needs before its instance returns to the rotation.
 * After this many passes, the check's earlier failures are also forgotten.
 */
const PASSES_MAX = 32;

export interface CheckPlan {
  readonly run: CheckFunction;
  readonly everyMs: number;
  readonly timeoutMs: number;
}

/** Prepares the check of an instance at this address. Returns a text when the check is invalid. */
export function planCheck(check: Check, host: string, port: number): CheckPlan | string {
  if (typeof check === 'function') return { run: check, everyMs: EVERY_MS, timeoutMs: TIMEOUT_MS };
  if (typeof check !== 'object' || check === null) return EXPECTED;
  const unknown = Object.keys(check).find((field) => !FIELDS.includes(field));
  if (unknown !== undefined) return `check.${unknown}: is not a field of a check, which has ${FIELDS.join(', ')}`;
  const { everyMs = EVERY_MS, timeoutMs = TIMEOUT_MS } = check;
  for (const [name, value] of Object.entries({ everyMs, timeoutMs })) {
    if (!isIntegerWithin(value, 10, 3_600_000))
      return `check.${name}: expected a whole number of ms from 10 to 3600000, got ${String(value)}`;
  }
  const plan = (run: CheckFunction): CheckPlan => ({ run, everyMs, timeoutMs });
  if ('run' in check && typeof check.run === 'function') return plan(check.run);
  if ('http' in check && typeof check.http === 'string') {
    const base = `http://${formatHostPort(host, port)}`;
    // Require a leading slash or an HTTP scheme. Otherwise `localhost:8080/` would parse as a URL with the scheme
    // `localhost`.
    if (!/^(\/|https?:\/\/)/i.test(check.http) || !URL.canParse(check.http, base))
      return `check.http: expected a path such as '/healthz' or a URL such as 'http://localhost:8080/healthz', got ${JSON.stringify(check.http)}`;
    return plan(checkHttp.bind(undefined, new URL(check.http, base)));
  }
  if ('tcp' in check && isIntegerWithin(check.tcp, 1, 65_535)) return plan(checkTcp.bind(undefined, host, check.tcp));
  return EXPECTED;
}

/** It does not use fetch(), which goes through the program's proxy and refuses some ports. */
function checkHttp(url: URL, signal: AbortSignal): Promise<void> {
  // Others may read the error, so it has no password.
  const shown = Object.assign(new URL(url), { username: '', password: '' }).href;
  // Loaded only now, so that a member without such a check starts sooner.
  const { get } = process.getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http');
  return new Promise((resolve, reject) => {
    const request = get(url, { signal, agent: false, headers: { accept: '*/*', 'user-agent': 'node' } }, (response) => {
      const { statusCode = 0 } = response;
      response.destroy();
      if (statusCode >= 200 && statusCode <= 399) resolve();
      else reject(new Error(`${shown} answered ${statusCode}`));
    });
    request.on('error', (error: NodeJS.ErrnoException) =>
      reject(new Error(`${shown}: ${error.message || error.code}`)),
    );
  });
}

function checkTcp(host: string, port: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, signal });
    socket.once('error', reject);
    socket.once('connect', () => {
      socket.destroy();
      resolve();
    });
  });
}

/**
 * Runs a check regularly, and reports when it starts to fail and when it recovers. A failure is reported at once. Each
 * new failure doubles the number of consecutive passes that a recovery needs, so that a flapping instance cannot flood
 * the cluster with status updates.
 */
export class Checker {
  readonly #plan: CheckPlan;
  readonly #clock: Clock;
  readonly #changed: (isPassing: boolean) => void;
  #forget: () => void = () => {};
  #isPassing = true;
  #isEnded = false;
  #passes = 0;
  /** How often the check has recently gone from passing to failing. */
  #relapses = 0;
  /** Why the last run failed; '' when it passed. */
  problem = '';

  constructor(plan: CheckPlan, clock: Clock, changed: (isPassing: boolean) => void) {
    this.#plan = plan;
    this.#clock = clock;
    this.#changed = changed;
  }

  /** Starts the regular checks. Resolves when the first one is over. */
  async start(): Promise<void> {
    this.problem = await this.#run();
    if (this.#isEnded) return;
    this.#judge();
    this.#forget = this.#clock.after(this.#plan.everyMs, () => void this.start());
  }

  end(): void {
    this.#isEnded = true;
    this.#forget();
  }

  #judge(): void {
    if (this.problem !== '') {
      this.#passes = 0;
      if (!this.#isPassing) return;
      this.#relapses++;
      this.#isPassing = false;
      this.#changed(false);
      return;
    }
    this.#passes++;
    const needed = Math.min(PASSES_MAX, 2 ** (this.#relapses - 1));
    if (this.#passes >= PASSES_MAX) this.#relapses = 0;
    if (this.#isPassing || this.#passes < needed) return;
    this.#isPassing = true;
    this.#changed(true);
  }

  /** Resolves with the reason for the failure, or '' when the check passed. */
  #run(): Promise<string> {
    const { run, timeoutMs } = this.#plan;
    const late = new AbortController();
    return this.#clock.during(
      new Promise<string>((resolve) => {
        const forget = this.#clock.after(timeoutMs, () => {
          resolve(`no result after ${timeoutMs} ms`);
          late.abort();
        });
        const finish = (problem: string): void => {
          forget();
          resolve(problem);
        };
        // Wrap the call in an async function, so that a synchronous exception is handled like a rejection.
        (async () => run(late.signal))().then(
          () => finish(''),
          (error: unknown) => finish((error instanceof Error && error.message) || String(error) || 'it threw'),
        );
      }),
    );
  }
}
