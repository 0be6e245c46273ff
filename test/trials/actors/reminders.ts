import type { Cluster } from '../../../src/cluster/cluster.ts';
import type { HearsayError } from '../../../src/core/util/errors.ts';
import type { Prng } from '../../../src/core/util/prng.ts';
import type { Actors, AlarmContext, AlarmRun } from '../../../src/extensions/actors/index.ts';
import type { ActorProgramPort, ActorSetup, Reminder } from './ledger.ts';

const KEYS = Array.from({ length: 24 }, (_, i) => `reminder-${i}`);
/** The keys whose alarm handlers always fail. They run alongside the healthy keys. */
const [THROWING_KEY, HANGING_KEY] = ['throwing', 'hanging'];
/**
 * An alarm's delay is drawn at random up to one of these bounds, ms. A host keeps only the alarms of the next 5 s in
 * memory (HORIZON_MS in actors/alarms/shard-alarms.ts). The last bound exceeds that, so some alarms are at first only
 * in the store.
 */
const DELAYS_MS = [1, 500, 500, 9000];

interface State {
  /** The alarms that were set, in order. The last one belongs to the actor's current alarm. */
  readonly reminders: Reminder[];
}

interface Methods {
  set(this: AlarmContext, state: State, id: string, inMs: number, failures: number): void;
  cancel(this: AlarmContext, state: State): void;
  read(this: AlarmContext, state: State): { reminders: Reminder[]; now: number };
}

/** Actors whose states record each alarm that was set, and each committed run of the handler. */
export class Reminders {
  readonly actors: Actors<Methods>;
  readonly #port: ActorProgramPort;

  constructor(cluster: Cluster, { options }: ActorSetup, port: ActorProgramPort) {
    const methods: Methods = {
      set({ reminders }, id, inMs, failures) {
        if (this.getAlarm() !== undefined) throw new port.CallRefused('its alarm is set');
        const reminder = { id, setAt: this.now(), at: this.now() + inMs, failures, runs: [] };
        reminders.push(reminder);
        this.setAlarm(reminder.at);
      },
      cancel({ reminders }) {
        if (this.getAlarm() !== undefined) (reminders.at(-1) as Reminder).isCancelled = true;
        this.deleteAlarm();
      },
      read({ reminders }) {
        return { reminders, now: this.now() };
      },
    };
    function alarm(this: AlarmContext, { reminders }: State, { attempt }: AlarmRun): unknown {
      const reminder = reminders.at(-1) as Reminder;
      reminder.runs.push(this.now());
      if (this.key === HANGING_KEY) return new Promise(() => {});
      if (this.key === THROWING_KEY || attempt <= reminder.failures) throw new Error('a planned failure');
      return undefined;
    }
    const init = (): State => ({ reminders: [] });
    this.#port = port;
    this.actors = port.actors(cluster, 'reminders', {
      ...options,
      store: port.store,
      init,
      methods: { ...methods },
      alarm,
    });
  }

  async setFailing(): Promise<void> {
    await Promise.all([THROWING_KEY, HANGING_KEY].map((key) => this.actors.get(key).set(key, 0, 0)));
  }

  /** Sets or cancels one alarm. */
  async change(id: string, prng: Prng): Promise<void> {
    const actor = this.actors.get(KEYS[prng.below(KEYS.length)] as string);
    if (prng.below(8) === 0) return actor.cancel().catch(() => undefined);
    const inMs = prng.below(DELAYS_MS[prng.below(DELAYS_MS.length)] as number);
    await actor.set(id, inMs, Number(prng.below(6) === 0)).then(
      () => this.#port.record({ type: 'alarmSet', id }),
      ({ code }: HearsayError) => this.#port.record({ type: 'alarmSet', id, code }),
    );
  }

  async audit(): Promise<void> {
    const all = await Promise.all(KEYS.map((key) => this.actors.get(key).read()));
    const now = Math.min(...all.map((one) => one.now));
    this.#port.record({ type: 'alarmAudit', now, reminders: all.flatMap(({ reminders }) => reminders) });
  }
}
