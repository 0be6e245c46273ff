// A working cluster: members write into a replicated map, and guests join, crash and are found dead, again
// and again.
import { setTimeout as pause } from 'node:timers/promises';
import { startProcess } from '../../scripts/helpers/process.mjs';

/** Measures how long the engine's thread of a member stands still. */
const LOOP_DELAY = new URL('./loop-delay.mjs', import.meta.url).href;
const MEMBERS = 4;
const JOINS_PER_GUEST = 4;
const LOOK_MS = 50;
/** After this time a crash counts as not detected. */
const DETECTION_MS_MAX = 60_000;
/** Members compare their maps every ten seconds. A value that is still missing after this time is lost. */
const SETTLE_MS = 120_000;

const startMember = (options) => startProcess(new URL('member.mjs', import.meta.url), options, ['--import', LOOP_DELAY]);

export class WorkingCluster {
  #options;
  /** How long a guest whose join has failed tries again, ms. */
  #patienceMs;
  #members;
  #guests = 0;
  /** The guest that joined last. */
  #guest;
  /** When each guest was killed, by name. */
  #killed = new Map();
  #joins = [];
  #detections = [];

  constructor(options, patienceMs, members) {
    this.#options = options;
    this.#patienceMs = patienceMs;
    this.#members = members;
  }

  /** `options` are for each Cluster. A guest tries to join for `patienceMs`, but at least once. */
  static async start(options, patienceMs) {
    const start = (i, seeds) => startMember({ ...options, name: `member-${i}`, seeds });
    const first = await start(0, []);
    const others = await Promise.all(Array.from({ length: MEMBERS - 1 }, (_, i) => start(i + 1, [first.hello])));
    const members = [first, ...others];
    await Promise.all(members.map((member) => member.call('untilMembers', MEMBERS)));
    const cluster = new WorkingCluster(options, patienceMs, members);
    await cluster.#join();
    await Promise.all(members.map((member) => member.call('begin')));
    return cluster;
  }

  /** The attacked member comes first. */
  get addresses() {
    return this.#members.map(({ hello }) => hello);
  }

  /** Guests join and crash until `attack` is over. Returns the cost for the cluster. */
  async workDuring(attack) {
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    attack.then(end, end);
    this.#joins = [];
    const knocking = this.#knock(() => isOver);
    do {
      const last = this.#guest;
      await this.#join();
      await this.#crash(last);
    } while (!isOver);
    await knocking;
    return this.#paid();
  }

  /**
   * In the short form an attack may be over before the first guest has started. So a member joins again and
   * again meanwhile.
   */
  async #knock(isOver) {
    while (this.#patienceMs > 0 && !isOver()) {
      this.#joins.push(await this.#members.at(-1).call('join', this.addresses[0], this.#patienceMs));
      await pause(LOOK_MS);
    }
  }

  /** Another guest joins through the attacked member. */
  async #join() {
    const name = `guest-${++this.#guests}`;
    const guest = await startMember({ ...this.#options, name });
    for (let i = 0; i < JOINS_PER_GUEST; i++) {
      this.#joins.push(await guest.call('join', this.addresses[0], this.#patienceMs));
    }
    await this.#untilAll('join', name);
    this.#guest = { name, kill: guest.kill };
  }

  /** A guest ends without telling the others, and the members detect it. */
  async #crash({ name, kill }) {
    this.#killed.set(name, Date.now());
    await kill();
    this.#detections.push((await this.#untilAll('dead', name)) - this.#killed.get(name));
  }

  /** When the last member saw it, ms; Infinity if one never did. */
  async #untilAll(type, name) {
    for (const endMs = Date.now() + DETECTION_MS_MAX; Date.now() < endMs; await pause(LOOK_MS)) {
      const all = await this.#ask('seen');
      const times = all.map((seen) => seen.find((event) => event.type === type && event.name === name)?.atMs);
      if (!times.includes(undefined)) return Math.max(...times);
    }
    return Number.POSITIVE_INFINITY;
  }

  #ask(name, ...args) {
    return Promise.all(this.#members.map((member) => member.call(name, ...args)));
  }

  async #paid() {
    const writers = await this.#ask('stopWriting');
    const missing = async () => Math.max(...(await this.#ask('missing', writers)));
    let lost = await missing();
    for (const endMs = Date.now() + SETTLE_MS; lost > 0 && Date.now() < endMs; lost = await missing()) await pause(LOOK_MS);
    const costs = await this.#ask('paid');
    const absences = (await this.#ask('seen')).flatMap((seen) => this.#absences(seen));
    const max = (list) => Math.max(0, ...list);
    return {
      stopMs: max(costs.map(({ stopMs }) => stopMs)),
      memoryBytes: max(costs.map(({ memoryBytes }) => memoryBytes)),
      joins: this.#joins.length,
      joinMs: max(this.#joins.map(({ ms }) => ms ?? Number.POSITIVE_INFINITY)),
      joinsFailed: max(this.#joins.map(({ failures }) => failures)),
      crashes: this.#detections.length,
      detectionMs: max(this.#detections),
      absenceMs: max(absences),
      lost,
      waiting: costs[0].waiting,
    };
  }

  /** How long this observer knew each live member as dead, ms. */
  #absences(seen) {
    return seen
      .filter(({ type, name, atMs }) => type === 'dead' && !(this.#killed.get(name) <= atMs))
      .map(({ name, atMs }) => {
        const back = seen.find((event) => event.type === 'join' && event.name === name && event.atMs >= atMs);
        return (back?.atMs ?? Number.POSITIVE_INFINITY) - atMs;
      });
  }
}
