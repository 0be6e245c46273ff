import { Prng } from '../../src/core/util/prng.ts';
import { Keyring } from '../../src/core/wire/keyring.ts';
import type { Simulation } from '../../src/lab/sim/simulation.ts';
import { checkIdleAsync, relayMessages } from '../../src/lab/sim/trial/idle.ts';
import { stage, type TrialOptions, type TrialReport } from '../../src/lab/sim/trial/play.ts';
import { MessageLedger } from './messages/ledger.ts';
import { LIMITS, MessageProgram } from './messages/program.ts';

const FAULTS = [
  'block',
  'slow',
  'pause',
  'crash',
  'kill',
  'deploy',
  'partition',
  'noTcp',
  'halfOpen',
  'reset',
  'keys',
  'zone',
] as const;
type Fault = (typeof FAULTS)[number];
/** The faults that lose no published message, if they last at most OUTAGE_MS. */
const HARMLESS = ['deploy', 'keys', 'pause', 'partition'] as const;
const OUTAGE_MS = 5000;
const TOPICS = ['room.1', 'room.2', 'news'];
const EPISODES = 3;
const STEP_MS = 250;
/** After a fault, each message has arrived or is covered by a gap within this time. */
const SETTLE_MS = 60_000;
/** A program gets an event about a member this soon after its engine knows, behind any backlog. */
const EVENT_MS = 1000;
/** The limit of idle traffic, per member and second: heartbeats, probes and the zones' reports. */
const IDLE_PACKETS_MAX = 12;

/**
 * Programs publish, broadcast and send, and change their subscriptions, while one of them is slow, blocked or cut off.
 * They run the queues of production, with limits that they reach.
 */
export async function runMessageTrial(seed: number, options: TrialOptions = {}): Promise<TrialReport> {
  const { simulation, outcomeOf } = stage({ seed, history: 0, tuning: { compression: false } }, options);
  const trial = new MessageTrial(simulation, seed);
  const thrown: unknown = await trial.run().catch((reason: unknown) => reason);
  const error = trial.violation ? new Error(trial.violation) : thrown;
  for (const { name } of simulation.up) simulation.crash(name);
  const nodes = simulation.nodes.size;
  return {
    parameters: { seed, nodes, profile: 'fast', tuning: {}, lanNodes: [], clockRates: [], network: {}, faults: [] },
    details: [`seed ${seed}: ${nodes} members`, ...trial.episodes],
    boundMs: SETTLE_MS,
    ...outcomeOf(error, trial.healMs),
  };
}

class MessageTrial {
  healMs = 0;
  readonly episodes: string[] = [];
  readonly #simulation: Simulation;
  readonly #random: Prng;
  readonly #ledger = new MessageLedger();
  readonly #programs = new Map<string, MessageProgram>();
  readonly #names: string[];
  readonly #hasZones: boolean;
  #isSteady = false;

  constructor(simulation: Simulation, seed: number) {
    this.#simulation = simulation;
    this.#random = new Prng(seed ^ 0x6d_73_67_73);
    this.#names = Array.from({ length: 3 + this.#random.below(this.#pick([2, 4, 9])) }, (_, i) => `n${i}`);
    this.#hasZones = this.#random.below(3) === 0;
  }

  get violation(): string | undefined {
    return this.#ledger.violation;
  }

  async run(): Promise<void> {
    const simulation = this.#simulation;
    for (const [i, name] of this.#names.entries()) {
      const tuning = { keyring: Keyring.create([], new Uint8Array(16)) };
      simulation.addNode(name, {
        tuning,
        seeds: this.#names.slice(0, 3),
        zone: this.#hasZones ? `z${Number(i === 0)}` : undefined,
      });
    }
    simulation.until(() => simulation.isConverged(), SETTLE_MS);
    for (const name of this.#names) this.#start(name);
    await this.#checkHarmless();
    await this.#work(1000);
    for (let i = 0; i < EPISODES; i++) {
      // A zone counts as lost only after several seconds, which few random episodes reach.
      const losesZone = i === 0 && this.#hasZones && this.#random.below(4) === 0;
      const [fault, victim, ms] = [
        losesZone ? 'zone' : this.#pick(FAULTS),
        this.#pick(this.#names),
        losesZone ? 10_000 : 200 + this.#random.below(this.#pick([2000, 14_000])),
      ];
      this.episodes.push(`at ${Math.round(simulation.nowMs)} ms: ${fault} of ${victim} for ${ms} ms`);
      await this.#disturb(fault, victim, ms);
      await this.#work(this.#pick([0, 1000]));
      await this.#settle();
    }
    await this.#checkRecovery();
    await checkIdleAsync(simulation, { messages: 1 + relayMessages(this.#hasZones ? 2 : 0) });
  }

  /** Before the first broadcast, a deploy or a short outage causes no gap at a subscription that has lost nothing. */
  async #checkHarmless(): Promise<void> {
    await this.#work(1000);
    const [fault, victim] = [this.#pick(HARMLESS), this.#pick(this.#names)];
    const ms = 200 + this.#random.below(OUTAGE_MS - 200);
    this.episodes.push(`at ${Math.round(this.#simulation.nowMs)} ms: harmless ${fault} of ${victim} for ${ms} ms`);
    // A subscription that begins in an outage cannot know what it misses.
    this.#isSteady = fault === 'pause' || fault === 'partition';
    const gapsBefore = this.#ledger.gaps;
    await this.#disturb(fault, victim, ms);
    await this.#settle();
    await this.#simulation.runAsync(2 * OUTAGE_MS);
    const { needlessGap, gaps } = this.#ledger;
    if (needlessGap) throw new Error(`needless gap: ${needlessGap}`);
    if (this.#isSteady && gaps > gapsBefore) throw new Error(`outage: messages were lost in ${ms} ms`);
    if (fault === 'keys') await this.#overflow(victim);
    this.#isSteady = false;
    this.#ledger.isInDoubt = true;
  }

  /** Later, the gap of a dropped broadcast would hide a publisher that drops its queue in silence. */
  async #overflow(victim: string): Promise<void> {
    const sender = [...this.#programs.values()].find(({ cluster }) => cluster.name !== victim) as MessageProgram;
    this.#simulation.block(victim, 1000);
    for (let i = 0; i < 16; i++) {
      sender.publish('room.1', 300_000);
      await this.#simulation.runAsync(2);
    }
    await this.#simulation.runAsync(1000);
    await this.#settle();
  }

  #pick<T>(values: readonly T[]): T {
    return values[this.#random.below(values.length)] as T;
  }

  #start(name: string): void {
    const program = new MessageProgram(this.#simulation, name, this.#ledger);
    this.#programs.set(name, program);
    // Some members begin without subscriptions, so that the publishers close their links.
    if (this.#random.below(3) === 0) return;
    program.openInbox();
    program.toggle('room.');
  }

  /** Runs the programs for this long. Only messages are sent if `isSteady`. */
  async #work(ms: number, isSteady = this.#isSteady): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= STEP_MS) {
      const all = [...this.#programs.values()];
      const [program, topic] = [this.#pick(all), this.#pick(TOPICS)];
      const [count, bytes] = this.#pick([
        [1, 20],
        [1, 20],
        [4, 400],
        [1, 3000],
        [70, 20],
      ] as const);
      if (program.mayAct) {
        for (let i = 0; i < count; i++) program.publish(this.#pick(TOPICS), bytes);
        const ack = this.#random.below(2) === 0;
        if (this.#ledger.isInDoubt && this.#random.below(2) === 0)
          for (let i = 0; i < count; i++) program.broadcast(topic, bytes, ack);
        program.send(this.#pick(all), bytes);
        if (!isSteady && this.#random.below(4) === 0) program.toggle(this.#pick([...TOPICS, 'room.']));
      }
      await this.#simulation.runAsync(Math.min(leftMs, STEP_MS));
    }
  }

  async #disturb(fault: Fault, victim: string, ms: number): Promise<void> {
    const simulation = this.#simulation;
    const program = this.#programs.get(victim) as MessageProgram;
    const other = this.#pick([...this.#programs.values()].filter((one) => one !== program));
    const dropStreams = (): (() => void) =>
      simulation.rule(({ from, to, kind }) =>
        kind === 'stream' && (from === victim || to === victim) ? 'drop' : undefined,
      );
    let heal = (): void => {};
    if (fault === 'slow') await this.#slowDown(program, other);
    else if (fault === 'block' || fault === 'zone') {
      simulation.block(victim, ms);
      await this.#flood(program, other);
      if (fault === 'zone') heal = simulation.partition(['n0']);
    } else if (fault === 'pause') simulation.pause(victim, ms);
    else if (fault === 'partition')
      heal = simulation.partition([victim, ...(this.#names.length > 4 ? [other.cluster.name] : [])]);
    else if (fault === 'noTcp') heal = dropStreams();
    else if (fault === 'halfOpen') {
      // A simulated stream that has lost a piece stays silent, while new streams work.
      const allow = dropStreams();
      await this.#work(2 * STEP_MS);
      allow();
    } else if (fault === 'reset') for (const stream of [...simulation.node(victim).streams]) stream.reset();
    else if (fault === 'keys') void program.cluster.keys.rotate(new Uint8Array(16).fill(this.episodes.length));
    else await this.#replace(program, fault, Math.min(ms, 2000));
    await this.#work(ms);
    await this.#checkStates();
    heal();
  }

  /** Fills every queue to a blocked program. */
  async #flood(blocked: MessageProgram, sender: MessageProgram): Promise<void> {
    for (let i = 0; i < 2 * LIMITS.messages; i++) {
      if (i < 12) sender.publish('room.1', 300_000);
      if (i < 8) sender.send(blocked, 300_000);
      sender.broadcast('room.2', 20, true);
      await this.#simulation.runAsync(2);
    }
  }

  /**
   * A member is killed while a slow program has a backlog of several seconds. The backlog is from a third member,
   * because a death waits for the member's own messages (topic-5).
   */
  async #slowDown(slow: MessageProgram, killed: MessageProgram): Promise<void> {
    const simulation = this.#simulation;
    const { name } = killed.cluster;
    const sender = [...this.#programs.values()].find((one) => one !== slow && one !== killed) as MessageProgram;
    slow.messageMs = 1;
    for (let i = 0; i < 3000; i++) sender.broadcast('room.1', 4, false);
    await simulation.runAsync(50);
    await this.#replace(killed, 'kill', 0, async () => {
      await simulation.runAsync(200);
      const isKnown = slow.cluster.member(name)?.status === 'dead';
      await simulation.runAsync(EVENT_MS);
      if (!isKnown || !slow.living.has(name)) return;
      // One of its own may be in the backlog too, if it was sent again after an outage.
      const dueMs = simulation.nowMs;
      await simulation.untilAsync(() => !slow.living.has(name), SETTLE_MS);
      if ((slow.heardMs.get(name) ?? 0) < dueMs)
        throw new Error(`isolation: the death of ${name} waits behind messages`);
    });
    slow.messageMs = 0;
  }

  async #replace(
    program: MessageProgram,
    how: 'crash' | 'kill' | 'deploy',
    downMs: number,
    meanwhile?: () => Promise<void>,
  ): Promise<void> {
    const simulation = this.#simulation;
    const { name } = program.cluster;
    program.publish('room.1', 20);
    program.end();
    this.#programs.delete(name);
    if (how === 'deploy') await program.cluster.leave();
    else simulation.crash(name, { closeSockets: how === 'kill' });
    await meanwhile?.();
    await this.#work(downMs);
    const node = simulation.restart(name);
    await simulation.untilAsync(() => node.engine.aliveCount > 1, SETTLE_MS);
    this.#start(name);
  }

  async #settle(): Promise<void> {
    const simulation = this.#simulation;
    const startMs = simulation.nowMs;
    const problem = (): string | undefined => {
      if (!simulation.isConverged()) return 'agreement: the members do not agree';
      for (const [name, { living, lostZones }] of this.#programs)
        if (living.size !== this.#names.length || lostZones.size > 0)
          return `state: the events of ${name} omit a return`;
      const { missing } = this.#ledger;
      return missing && `silent loss: ${missing}`;
    };
    do await simulation.runAsync(500);
    while (problem() && simulation.nowMs - startMs < SETTLE_MS);
    if (problem()) throw new Error(problem());
    this.healMs = Math.max(this.healMs, simulation.nowMs - startMs);
  }

  /** After the faults, messages arrive without gaps, also through a key rotation, and then the cluster is idle. */
  async #checkRecovery(): Promise<void> {
    const simulation = this.#simulation;
    await simulation.runAsync(20_000);
    await this.#work(1000, true);
    await simulation.runAsync(10_000);
    const { gaps } = this.#ledger;
    const programs = [...this.#programs.values()];
    for (const program of programs) program.publish('room.1', 20);
    void programs[0]?.cluster.keys.rotate(new Uint8Array(16).fill(255));
    for (let i = 0; i < 10; i++) {
      this.#pick(programs).publish('room.2', 20);
      await simulation.runAsync(2);
    }
    await simulation.runAsync(500);
    if (this.#ledger.missing || this.#ledger.gaps > gaps)
      throw new Error(`recovery: ${this.#ledger.missing ?? 'a gap without a fault'}`);
    const { packetsSent } = simulation;
    await simulation.runAsync(2000);
    const packets = (simulation.packetsSent - packetsSent) / 2 / this.#names.length;
    if (packets > IDLE_PACKETS_MAX) throw new Error(`calm: ${packets.toFixed(1)} packets per member and second`);
    for (const { cluster } of programs)
      if ((await cluster.stats()).events.waitingBytes > 0)
        throw new Error(`bounds: the queue of ${cluster.name} is not empty`);
  }

  /** The events about zones that a program has had must add up to what its engine says. */
  async #checkStates(): Promise<void> {
    for (const [name, { cluster, lostZones }] of this.#hasZones ? this.#programs : []) {
      const lost = async (): Promise<string[]> =>
        (await cluster.zones()).flatMap((zone) => (zone.isReachable ? [] : zone.name));
      const unreported = (await lost()).find((zone) => !lostZones.has(zone));
      if (unreported === undefined) continue;
      await this.#simulation.runAsync(EVENT_MS);
      if (!lostZones.has(unreported) && (await lost()).includes(unreported))
        throw new Error(`state: ${name} was not told that ${unreported} is lost`);
    }
  }
}
