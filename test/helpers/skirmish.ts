// A few members under many short, overlapping faults. It checks nothing but the engine's own assertions: its purpose is
// to reach the rare stages of the failure detector.
import { tuningOf } from '../../src/core/protocol/base/tuning.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { Simulation } from '../../src/lab/sim/index.ts';
import { rejectAt, stopProxy } from '../trials/middleboxes.ts';

export function playSkirmish(seed: number, sizes = [2, 2, 3, 4, 6, 9], zones: readonly string[] = []): void {
  const random = new Prng(seed);
  const pick = <T>(...values: T[]): T => values[random.below(values.length)] as T;
  const sim = new Simulation({ seed, history: 0 });
  const plainShare = zones.length > 0 ? 0 : pick(0, 0, 0.5, 1);
  const add = () => {
    const { size } = sim.nodes;
    const tuning = size > 1 && random.unit() < plainShare ? { ...tuningOf('lan'), extensions: pick(true, false) } : {};
    const zone = zones.length > 0 ? { zone: zones[size % zones.length] } : {};
    return sim.addNode(`n${size}`, { ...zone, tuning, seeds: size > 0 ? ['n0'] : [] });
  };
  for (let count = pick(...sizes); count > 0; count--) add();
  sim.joinAll();
  const lossy = (isHit: (hop) => boolean) => {
    const [ratio, hitsStreams] = [pick(1, 1, 0.7), pick(true, false)];
    const outcome = pick('drop', 'drop', { delayMs: 100 }, { delayMs: 400 });
    return sim.rule((hop, luck) =>
      isHit(hop) && (hitsStreams || hop.kind === 'packet') && luck.unit() < ratio ? outcome : undefined,
    );
  };
  const faults = [
    (a, b) => lossy(({ from, to }) => from === a.name && to === b.name),
    (a) => lossy(({ from }) => from === a.name),
    (a) => lossy(({ to }) => to === a.name),
    (a) => sim.partition([a.name]),
    (a) => stopProxy(sim.network, a),
    (a) => rejectAt(sim.network, a),
    (a) => sim.pause(a.name, pick(100, 600, 6000, 30_000)),
    (a) => sim.starve(a.name, 60),
    (a, b) => a.driver.unreachable(b.address),
    () => void add(),
    (a) => {
      sim.crash(a.name, { closeSockets: pick(true, false) });
      return () => void sim.restart(a.name);
    },
  ];
  const ends = [];
  for (let step = 0; step < 40; step++) {
    if (ends.length > random.below(4) || sim.up.length === 0) ends.splice(random.below(ends.length), 1)[0]();
    else ends.push(pick(...faults)(pick(...sim.up), pick(...sim.up)) ?? (() => {}));
    sim.run(random.below(pick(30, 300, 700, 4000)));
  }
}
