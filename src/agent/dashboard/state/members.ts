import type { Change, Dictionaries, MemberColumns, StateLetter, Summary } from '../../view/messages.ts';

/** `alive` includes the members whose application is blocked. */
export type Counts = Pick<Summary, 'alive' | 'suspected' | 'failed' | 'left' | 'blocked'>;

/**
 * All members, stored as one array per field. A member's id is its index in these arrays. The method after() updates
 * the arrays in place, and returns a new Members object that shares them.
 */
export class Members {
  readonly names: string[] = [];
  readonly addresses: string[] = [];
  readonly states: StateLetter[] = [];
  readonly since: number[] = [];
  /** Names of zones, services and versions; '' when a member has none. */
  readonly zones: string[] = [];
  readonly services: string[] = [];
  readonly versions: string[] = [];
  /** Estimated round trip, ms; undefined when it is not known. */
  readonly trips: (number | undefined)[] = [];
  /** The ids of the members whose state is not 'a' (alive and not blocked). There are few, so scanning is cheap. */
  odd: readonly number[] = [];
  readonly dictionaries: { zones: readonly string[]; services: readonly string[]; versions: readonly string[] };

  constructor(columns: MemberColumns, dictionaries: Dictionaries) {
    this.dictionaries = { ...dictionaries };
    add(this, columns);
    this.odd = oddOf(this);
  }

  get count(): number {
    return this.names.length;
  }

  after({ added, dictionaries, states, updates, trips }: Change): Members {
    // A change lists only the zone, service and version names that are new, so append them (see Dictionaries).
    for (const key of ['zones', 'services', 'versions'] as const) {
      const more = dictionaries?.[key];
      if (more) this.dictionaries[key] = [...this.dictionaries[key], ...more];
    }
    if (added) add(this, added);
    for (const { id, address, zone, service, version } of updates ?? []) {
      this.addresses[id] = address;
      place(this, id, zone, service, version);
    }
    for (const [id, state, since] of states ?? []) {
      this.states[id] = state;
      this.since[id] = since;
    }
    for (const [id, trip] of trips ?? []) this.trips[id] = toMs(trip);
    const next = renewed(this);
    if (added || states) next.odd = oddOf(this);
    return next;
  }

  counts(): Counts {
    const counts = { a: this.count - this.odd.length, b: 0, s: 0, f: 0, l: 0, '-': 0 };
    for (const id of this.odd) counts[this.states[id] as StateLetter]++;
    return { alive: counts.a + counts.b, suspected: counts.s, failed: counts.f, left: counts.l, blocked: counts.b };
  }

  /** The ids of the members in this state. It searches only `odd`, so it does not work for 'a' (alive). */
  in(state: Exclude<StateLetter, 'a'>): readonly number[] {
    return this.odd.filter((id) => this.states[id] === state);
  }

  isUp(id: number): boolean {
    const state = this.states[id];
    return state === 'a' || state === 'b';
  }
}

function oddOf({ states }: Members): readonly number[] {
  const odd: number[] = [];
  for (let id = 0; id < states.length; id++) if (states[id] !== 'a') odd.push(id);
  return odd;
}

function add(members: Members, columns: MemberColumns): void {
  columns.name.forEach((name, i) => {
    const id = members.names.length;
    members.names.push(name);
    members.addresses.push(columns.address[i] ?? '');
    members.states.push((columns.state[i] ?? '-') as StateLetter);
    members.since.push(columns.since[i] ?? 0);
    place(members, id, columns.zone[i] ?? 0, columns.service[i] ?? 0, columns.version[i] ?? 0);
    members.trips.push(toMs(columns.trip[i] ?? -1));
  });
}

function place(members: Members, id: number, zone: number, service: number, version: number): void {
  const { dictionaries } = members;
  members.zones[id] = dictionaries.zones[zone] ?? '';
  members.services[id] = dictionaries.services[service] ?? '';
  members.versions[id] = dictionaries.versions[version] ?? '';
}

/**
 * Returns a shallow copy, because components re-render only when they get a different object. A class that is copied
 * this way must have no private fields, because those are not copied.
 */
export function renewed<T extends object>(value: T): T {
  return Object.assign(Object.create(Object.getPrototypeOf(value)), value);
}

function toMs(trip: number): number | undefined {
  return trip < 0 ? undefined : trip / 100;
}
