import type { MemberColumns, StateLetter } from '../../../../src/agent/view/messages.ts';
import { Prng } from '../../../../src/core/util/prng.ts';

/** A member of the synthetic cluster. Distances are on a plane whose unit is one millisecond of round trip. */
export interface Synthetic {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly zone: number;
  readonly service: number;
  readonly version: number;
  readonly x: number;
  readonly y: number;
  /** What it adds to every distance. */
  readonly height: number;
  state: StateLetter;
  since: number;
}

/** Where zones lie, and how many of 10,000 members they have. */
const ZONES: Readonly<Record<string, readonly [x: number, y: number, members: number]>> = {
  'ap-east': [-96, 118, 700],
  'ap-south': [112, 96, 1500],
  'eu-north': [98, -26, 1100],
  'eu-west': [72, -8, 2300],
  'sa-east': [26, 104, 400],
  'us-east': [0, 0, 2600],
  'us-west': [-60, 12, 1400],
};
const SMALL: Readonly<Record<string, number>> = { 'eu-west': 140, 'us-east': 104, 'us-west': 56 };
const SERVICES = { api: 0.24, cache: 0.14, db: 0.08, queue: 0.06, web: 0.34, worker: 0.14 };

export const DICTIONARIES = {
  zones: ['', ...Object.keys(ZONES)],
  services: ['', ...Object.keys(SERVICES)],
  versions: ['hearsay 0.2.0', 'hearsay 0.1.4', 'memberlist 5'],
};

/** Up to 300 or 10,000 members of services in zones, the same ones each time. */
export function generateMembers(size: number, now: number): Synthetic[] {
  const prng = new Prng(size);
  const members: Synthetic[] = [];
  const spread = (): number => prng.unit() + prng.unit() + prng.unit() - 1.5;
  for (const [zone, [x, y, most]] of Object.entries(ZONES)) {
    const count = size > 1000 ? most : size > 5 ? ((SMALL[zone] ?? 0) * size) / 300 : zone === 'eu-west' ? size : 0;
    const zoneId = DICTIONARIES.zones.indexOf(zone);
    const services = Object.entries(SERVICES).flatMap(([name, share]) =>
      Array<string>(Math.ceil(share * count)).fill(count > 5 ? name : 'web'),
    );
    const numbers = new Map<string, number>();
    for (const service of services.slice(0, Math.round(count))) {
      const id = members.length;
      const number = (numbers.get(service) ?? 0) + 1;
      numbers.set(service, number);
      const isOld = (zone === 'sa-east' && number < 110) || (zone === 'ap-south' && service === 'web');
      members.push({
        id,
        name: `${service}-${number}.${zone}`,
        address: `10.${zoneId}.${id >> 8}.${id & 255}:7946`,
        zone: zoneId,
        service: DICTIONARIES.services.indexOf(service),
        version: isOld ? 1 : prng.below(1400) === 0 ? 2 : 0,
        x: x + 9 * spread(),
        y: y + 9 * spread(),
        height: 0.2 + 4 * prng.unit() * prng.unit(),
        state: 'a',
        since: now - 86_400_000 * (1 + prng.unit() * 20),
      });
    }
  }
  return members;
}

/** Round trip, ms. */
export function tripMs(a: Synthetic, b: Synthetic): number {
  return a === b ? 0 : 0.9 * Math.hypot(a.x - b.x, a.y - b.y) + (a.height + b.height) / 4 + 0.2;
}

export function toColumns(members: readonly Synthetic[], self: Synthetic): MemberColumns {
  // Some are slower than their neighbours.
  const slowness = (id: number): number => (id % 167 === 5 ? 1.6 + (id % 5) / 2 : 1);
  return {
    name: members.map(({ name }) => name),
    address: members.map(({ address }) => address),
    state: members.map(({ state }) => state).join(''),
    since: members.map(({ since }) => Math.round(since)),
    zone: members.map(({ zone }) => zone),
    service: members.map(({ service }) => service),
    version: members.map(({ version }) => version),
    // Only some thousand coordinates are remembered, as in a real agent.
    trip: members.map((member) =>
      member.id % 3 === 2 && members.length > 4096 ? -1 : Math.round(100 * tripMs(self, member) * slowness(member.id)),
    ),
  };
}
