// Measures one cluster size with one seed, in a thread of its own: see main.mjs.
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { Prng } from '../../src/core/util/prng.ts';
import { LightCluster } from '../../scripts/overlay/light.mjs';
import { RealCluster } from './real.mjs';

const LAN = (chance) => 0.2 + 0.8 * chance;
const FAR = (chance) => 10 + 40 * chance;
/** One ms for each hop. */
const HOPS = () => 1;
const MESSAGES = 3;
/** Bytes that cannot be compressed, so that copies can be told by their size. */
const DATA = Uint8Array.from({ length: 1000 }, (_, i) => (i * i * 7919) >> 3);
const LONG = new Uint8Array(1_000_000);
/** A long message to more members would need too much memory: each one keeps it for some seconds. */
const LONG_MEMBERS_MAX = 1000;

/** What is measured. main.mjs has the limits. */
export const READING = {
  copies: 'no loss: copies beyond one for each member, %',
  hops: 'no loss: hops to the last member',
  nearMost: '0.2 to 1 ms, 1 % loss: 99 % have it after',
  nearAll: '0.2 to 1 ms, 1 % loss: all have it after',
  farMost: '10 to 50 ms, 1 % loss: 99 % have it after',
  farAll: '10 to 50 ms, 1 % loss: all have it after',
  someKilled: '10 to 50 ms, 10 % killed: all others have it after',
  halfKilled: '10 to 50 ms, 50 % killed: all others have it after',
  forgotten: 'every list lacks 1 %: members without the message, %',
  probed: 'the same after each has probed another one, %',
  known: '0.2 to 1 ms: the sender knows who has it after',
  knownLoss: '0.2 to 1 ms, 1 % loss: the sender knows it after',
  knownKilled: '0.2 to 1 ms, 1 % killed: the sender knows it after',
  long: '1 MB, 1 % loss: bytes that a member receives, of its length',
};

export class Run {
  readings = new Map();
  account = { expected: 0, delivered: 0, explained: 0, twice: 0, wrongReports: 0 };
  #random;
  #count;
  #seed;
  #engines;

  /** Clusters of up to `engines` members run whole engines. */
  constructor({ count, seed, engines }) {
    this.#count = count;
    this.#seed = seed;
    this.#engines = engines;
    this.#random = new Prng(seed);
  }

  all() {
    this.near();
    this.far();
    this.killed();
    this.forgotten();
    if (this.#count <= LONG_MEMBERS_MAX) this.long();
    return { readings: this.readings, account: this.account };
  }

  near() {
    const cluster = this.#cluster(LAN);
    this.#send(cluster, ({ report }) => this.#note(READING.known, report.tookMs));
    cluster.latency = HOPS;
    this.#send(cluster, ({ copies, times }) => {
      this.#note(READING.copies, 100 * (copies / times.length - 1));
      this.#note(READING.hops, Math.round(times.at(-1)));
    });
    cluster.latency = LAN;
    cluster.loss = 0.01;
    this.#send(cluster, ({ times, report }) => {
      this.#note(READING.nearMost, times[Math.floor(0.99 * times.length)]);
      this.#note(READING.nearAll, times.at(-1));
      this.#note(READING.knownLoss, report.tookMs);
    });
    cluster.loss = 0;
    this.#kill(cluster, 0.01);
    this.#send(cluster, ({ report }) => this.#note(READING.knownKilled, report.tookMs), 1);
  }

  far() {
    const cluster = this.#cluster(FAR);
    cluster.loss = 0.01;
    this.#send(cluster, ({ times }) => {
      this.#note(READING.farMost, times[Math.floor(0.99 * times.length)]);
      this.#note(READING.farAll, times.at(-1));
    });
    cluster.loss = 0;
    this.#kill(cluster, 0.1);
    this.#send(cluster, ({ times }) => this.#note(READING.someKilled, times.at(-1)), 1);
  }

  killed() {
    const cluster = this.#cluster(FAR);
    this.#kill(cluster, 0.5);
    this.#send(cluster, ({ times }) => this.#note(READING.halfKilled, times.at(-1)), 1);
  }

  forgotten() {
    const cluster = this.#cluster(LAN);
    cluster.forget(0.01);
    cluster.hasGaps = true;
    const missing = ({ heard, alive }) => (100 * (alive - heard.size)) / alive;
    this.#send(
      cluster,
      (sent) => {
        this.#note(READING.forgotten, missing(sent));
        cluster.probe();
        cluster.run(100);
        this.#note(READING.probed, missing(sent));
        this.account.explained += sent.alive - sent.heard.size;
      },
      1,
    );
  }

  long() {
    const cluster = this.#start(new LightCluster(this.#count, this.#seed), LAN);
    cluster.loss = 0.01;
    this.#send(cluster, ({ bytes, alive }) => this.#note(READING.long, bytes / alive / LONG.length), 1, LONG);
  }

  #cluster(latency) {
    const Kind = this.#count <= this.#engines ? RealCluster : LightCluster;
    return this.#start(new Kind(this.#count, this.#seed), latency);
  }

  #start(cluster, latency) {
    cluster.latency = latency;
    cluster.loss = 0;
    cluster.dead = 0;
    cluster.start();
    return cluster;
  }

  #kill(cluster, share) {
    for (const member of cluster.members) {
      if (!member.isUp || this.#random.unit() >= share) continue;
      cluster.kill(member);
      cluster.dead++;
    }
  }

  /** Sends some messages from random members, one after the other. */
  #send(cluster, note, messages = MESSAGES, data = DATA) {
    for (let i = 0; i < messages; i++) {
      const members = cluster.members.filter(({ isUp }) => isUp);
      const from = members[this.#random.below(members.length)];
      const startMs = cluster.nowMs;
      const heard = new Map();
      cluster.copies = 0;
      cluster.bytes = 0;
      cluster.heard = ({ name }) => {
        if (heard.has(name)) this.account.twice++;
        else heard.set(name, cluster.nowMs - startMs);
      };
      const report = cluster.broadcast(from, data);
      const times = [...heard.values()].sort((a, b) => a - b);
      const alive = members.length - 1;
      const isRight = report.delivered === heard.size && report.silent === cluster.dead;
      if (!isRight && !cluster.hasGaps) this.account.wrongReports++;
      note({ report, times, heard, alive, copies: cluster.copies, bytes: cluster.bytes });
      this.account.expected += alive;
      this.account.delivered += heard.size;
    }
  }

  #note(name, value) {
    this.readings.set(name, [...(this.readings.get(name) ?? []), value]);
  }
}

if (!isMainThread && workerData?.count) {
  const { partial, count, seed } = workerData;
  const results = partial ? (await import(partial)).measurePartial(count, seed) : new Run(workerData).all();
  parentPort.postMessage(results);
}
