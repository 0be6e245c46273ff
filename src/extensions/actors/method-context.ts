import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { withCrashes } from './alarms/due-marks.ts';
import type { Definition } from './definition.ts';
import type { Run } from './run.ts';
import type { AlarmContext } from './types.ts';

/** The data that all actor method calls on one host share. */
export interface MethodHost {
  readonly definition: Definition;
  wallMs(): number;
}

/** The `this` of an actor's method. It is a class because an object literal with a getter is slow to create. */
export class MethodContext implements AlarmContext {
  readonly key: string;
  readonly #run: Run;
  readonly #host: MethodHost;

  constructor(key: string, run: Run, host: MethodHost) {
    this.key = key;
    this.#run = run;
    this.#host = host;
  }

  get signal(): AbortSignal {
    return this.#run.signal;
  }

  readonly delete = (): void => {
    this.#run.deletes = true;
  };

  readonly confirmed = (): Promise<void> => this.#run.confirmed() ?? Promise.resolve();

  now(): number {
    return this.#host.wallMs();
  }

  setAlarm(time: number): void {
    this.#requireAlarms('setAlarm');
    if (!Number.isFinite(time)) {
      const found = typeof time === 'number' ? time : time === null ? 'null' : typeof time;
      throw invalidArgument(`setAlarm(): expected a finite number of ms since 1970, got ${found}`);
    }
    // Round up and clamp the time, because stores save it as a 64-bit integer. `|| 0` turns -0 into 0.
    const at = Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, Math.ceil(time))) || 0;
    // An alarm in the past is due now, not earlier. It then queues behind the alarms that are already due, so an actor
    // that keeps setting past alarms starves no other.
    this.#run.alarm = withCrashes({ at, failures: 0, dueAt: Math.max(at, this.now()) }, 0);
  }

  getAlarm(): number | undefined {
    this.#requireAlarms('getAlarm');
    return this.#run.alarm?.at;
  }

  deleteAlarm(): void {
    this.#requireAlarms('deleteAlarm');
    this.#run.alarm = undefined;
  }

  #requireAlarms(caller: string): void {
    const { alarmProblem } = this.#host.definition;
    if (alarmProblem) throw new HearsayError('ERR_CONFIG_INVALID', `${caller}(): ${alarmProblem}`);
  }
}
