// A cluster without engines, for broadcasts to 100,000 members. Each member is the layer of production. All
// share one list of members, and a packet is a function call after some virtual time. There are no probes and
// no gossip.
import { broadcast } from '../../src/features/layers/broadcast/index.ts';
import { ringPosition } from '../../src/core/util/ring.ts';
import { EventHeap } from '../../src/lab/sim/time/event-heap.ts';
import { bytesOf, concatBytes } from '../../src/core/util/bytes.ts';
import { mixBits } from '../../src/core/util/hash.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { RoundTrips } from '../../src/core/util/round-trips.ts';

const PROBES = 20;

export class LightCluster {
  nowMs = 0;
  /** Messages with data that were sent. */
  copies = 0;
  /** Bytes of these messages that have arrived. */
  bytes = 0;
  /** One-way delay, ms, for a random number from 0 to 1. */
  latency = () => 1;
  loss = 0;
  /** Messages that made no sense. */
  refused = 0;
  /** Called when a program gets a broadcast. */
  heard = () => {};
  #random;
  #byName = new Map();
  #events = new EventHeap();
  /** Share of the others that each member lacks in its list. */
  #forgotten = 0;

  constructor(count, seed) {
    this.#random = new Prng(seed);
    this.members = Array.from({ length: count }, (_, i) => ({ name: `n${i}`, position: ringPosition(bytesOf(`n${i}`)) }));
    this.members.sort((a, b) => a.position - b.position);
    this.positions = Uint32Array.from(this.members, ({ position }) => position);
    for (const member of this.members) {
      this.#byName.set(member.name, member);
      member.isUp = true;
      member.seen = new Set();
      member.dueMs = Number.POSITIVE_INFINITY;
      member.layer = broadcast.create(this.#portOf(member));
    }
  }

  /** Broadcasts and lets time pass until the report is there. Answers the report and how long it took. */
  broadcast(from, data) {
    const startMs = this.nowMs;
    let report;
    this.#turn(from, (nowMs) =>
      from.layer.command(nowMs, 'send', { data, wantsReport: true }, (tally) => {
        report = { ...tally, tookMs: this.nowMs - startMs };
      }),
    );
    while (report === undefined) this.#step();
    return report;
  }

  /** Members ignore messages that were sent before they started. */
  start() {
    this.run(10_000);
  }

  kill(member) {
    member.isUp = false;
  }

  forget(share) {
    this.#forgotten = share;
  }

  /** Each member probes another one, which tells on its ack which messages it has. */
  probe() {
    const nowMs = Math.floor(this.nowMs);
    const alive = this.members.filter(({ isUp }) => isUp);
    for (const member of alive) {
      const other = alive[this.#random.below(alive.length)];
      const digest = other.layer.ackPayload(nowMs);
      if (digest) this.#turn(member, () => member.layer.acked(nowMs, other, 1000, digest, false));
    }
  }

  /** A message arrives as if `from` had sent it. */
  inject(from, to, body) {
    this.#turn(to, (nowMs) => to.layer.receive(nowMs, from, body));
  }

  run(ms) {
    const endMs = this.nowMs + ms;
    while ((this.#events.nextMs ?? Number.POSITIVE_INFINITY) <= endMs) this.#step();
    this.nowMs = endMs;
  }

  #step() {
    this.nowMs = this.#events.nextMs;
    const { to, from, body } = this.#events.pop();
    if (!to.isUp) return;
    if (body?.[0] === 0) this.bytes += body.length;
    if (body) this.#turn(to, (nowMs) => to.layer.receive(nowMs, from, body));
    else if (this.nowMs >= to.dueMs) this.#turn(to, (nowMs) => to.layer.tick(nowMs));
  }

  #turn(member, step) {
    step(Math.floor(this.nowMs));
    const dueMs = Math.max(member.layer.dueMs ?? Number.POSITIVE_INFINITY, Math.floor(this.nowMs) + 1);
    if (dueMs === member.dueMs) return;
    member.dueMs = dueMs;
    if (dueMs < Number.POSITIVE_INFINITY) this.#events.push(dueMs, { to: member });
  }

  #portOf(self) {
    const { members, positions } = this;
    const random = this.#random;
    const port = {
      self,
      random: () => random.unit(),
      send: (to, body, options) => {
        const isLost = this.#send(self, to, options?.tail ? concatBytes([body, options.tail]) : body);
        options?.done?.(isLost ? 'lost' : undefined);
      },
      has: (member) => member !== self,
      refuse: () => void this.refused++,
      emit: () => {},
      find: (name) => this.#byName.get(name),
      deliverBroadcast: (id, origin) => {
        if (self.seen.has(id)) return false;
        self.seen.add(id);
        if (origin !== self.name) this.heard(self, id);
        return true;
      },
      host: { queue: undefined, resumedMs: -Infinity, lagMs: 0 },
      report: () => {},
      readsBatches: () => true,
      allReadBatches: () => true,
      deliverBatch: (id, origin) => port.deliverBroadcast(id, origin),
      view: {
        digest: () => ({ count: members.length, sums: [0, 0] }),
        membersChangedMs: 0,
        newsMs: 0,
        answerMs: () => {
          self.answerMs ??= this.#probes(self);
          return self.answerMs;
        },
        places: {
          size: members.length,
          firstAt: (position) => firstAt(positions, position),
          position: (index) => positions[index],
          positionOf: (name) => ringPosition(bytesOf(name)),
          member: (index) => members[index],
          isSettled: (index) => !this.#lacks(self, members[index]),
          has: (index) => members[index] !== self,
        },
      },
    };
    return port;
  }

  #lacks(from, to) {
    return this.#forgotten > 0 && mixBits(from.position ^ mixBits(to.position)) < this.#forgotten * 2 ** 32;
  }

  /** What the probes of some seconds tell a member: how long to wait for an answer. */
  #probes(self) {
    const trips = new RoundTrips();
    for (let i = 0; i < PROBES; i++) {
      const other = this.members[this.#random.below(this.members.length)];
      const [there, back] = [this.#random.unit(), this.#random.unit()];
      trips.add(this.latency(there, self, other) + this.latency(back, other, self));
    }
    return trips.timeoutMs(1);
  }

  /** Returns true when the message is lost. */
  #send(from, to, body) {
    // A message to a member that is not in the list of the sender is never sent, and nobody waits for it.
    // Answers go to members that are not known, too.
    if (body[0] === 0 && this.#lacks(from, to)) {
      const report = new Uint8Array(22);
      report.set(body.subarray(0, 10));
      report[0] = 2;
      this.#events.push(this.nowMs, { to: from, from: to, body: report });
      return;
    }
    if (body[0] === 0) this.copies++;
    if (this.#random.unit() < this.loss) return true;
    this.#events.push(this.nowMs + this.latency(this.#random.unit(), from, to), { to, from, body });
  }
}

function firstAt(positions, position) {
  let low = 0;
  let high = positions.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (positions[middle] < position) low = middle + 1;
    else high = middle;
  }
  return low;
}
