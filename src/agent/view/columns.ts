import type { Member } from '../../index.ts';
import type { Change, Dictionaries, MemberColumns, StateLetter } from './messages.ts';

const STATES: Readonly<Record<Member['status'], StateLetter>> = { alive: 'a', suspect: 's', dead: 'f', left: 'l' };
const FORGOTTEN: StateLetter = '-';
/** A round trip is sent to viewers again only when it has changed by at least this fraction. */
const TRIP_SHARE = 0.1;
/**
 * Ids are reassigned (see isWasteful) only when there are more empty rows than this, or more entries in a dictionary.
 */
const WASTE_MIN = 1000;

/** What viewers receive about one member. */
interface Row {
  name: string;
  address: string;
  state: StateLetter;
  since: number;
  zone: number;
  service: number;
  version: number;
  trip: number;
  /** The Member that this row was built from. If the cluster still returns the same object, the row is up to date. */
  source: Member | undefined;
}

/** The parts of a Change that are about members. */
export type MemberChange = Pick<Change, 'added' | 'dictionaries' | 'states' | 'updates'>;

/** Strings that many members share, referenced by index. */
class Dictionary {
  readonly texts: string[] = [''];
  readonly #places = new Map([['', 0]]);
  #sentCount = 1;

  place(text: string): number {
    const known = this.#places.get(text);
    if (known !== undefined) return known;
    this.#places.set(text, this.texts.length);
    return this.texts.push(text) - 1;
  }

  /** Returns the strings that were added since the last call. */
  takeNew(): readonly string[] {
    const takeNew = this.texts.slice(this.#sentCount);
    this.#sentCount = this.texts.length;
    return takeNew;
  }
}

/** The member table as it was last sent to viewers. A member's id is its row index, and does not change. */
export class Columns {
  readonly #rows: Row[] = [];
  readonly #ids = new Map<string, number>();
  readonly #dictionaries = { zones: new Dictionary(), services: new Dictionary(), versions: new Dictionary() };
  #members: readonly Member[] = [];
  #empty = 0;

  /** Returns the id of the member with this name, or -1 if there is none. */
  idOf(name: string): number {
    return this.#ids.get(name) ?? -1;
  }

  /** True when most rows or dictionary entries belong to removed members, so that the ids should be reassigned. */
  get isWasteful(): boolean {
    const words = Math.max(...Object.values(this.#dictionaries).map(({ texts }) => texts.length));
    const used = this.#rows.length - this.#empty;
    return this.#empty > Math.max(WASTE_MIN, used) || words > Math.max(WASTE_MIN, 2 * used);
  }

  count(state: StateLetter): number {
    let count = 0;
    for (const row of this.#rows) if (row.state === state) count++;
    return count;
  }

  get(id: number): Readonly<Row> | undefined {
    return this.#rows[id];
  }

  /**
   * Updates the rows from the current members, and returns the differences. `since` returns the time of a member's last
   * known event.
   */
  update(members: readonly Member[], since: (name: string) => number): MemberChange {
    if (members === this.#members) return {};
    const before = this.#members;
    this.#members = members;
    const firstNew = this.#rows.length;
    const states: [id: number, state: StateLetter, since: number][] = [];
    const updates: NonNullable<Change['updates']>[number][] = [];
    for (const [i, member] of members.entries()) {
      // Skip unchanged members quickly. Most are the same object at the same index as in the previous list.
      if (member === before[i]) continue;
      const id = this.#ids.get(member.name) ?? this.#add(member.name);
      const row = this.#rows[id] as Row;
      if (row.source === member) continue;
      const isNew = id >= firstNew;
      if (this.#setState(row, member, since) && !isNew) states.push([id, row.state, row.since]);
      if (this.#setDetails(row, member) && !isNew) {
        const { address, zone, service, version } = row;
        updates.push({ id, address, zone, service, version });
      }
      row.source = member;
    }
    for (const id of this.#missing(members)) {
      const row = this.#rows[id] as Row;
      this.#forget(row, since(row.name));
      states.push([id, row.state, row.since]);
    }
    const added = this.#rows.length > firstNew ? { added: columnsOf(this.#rows.slice(firstNew)) } : {};
    return {
      ...added,
      ...this.#newWords(),
      ...(states.length > 0 ? { states } : {}),
      ...(updates.length > 0 ? { updates } : {}),
    };
  }

  /**
   * Stores estimated round-trip times, ms, and returns those that have changed noticeably, as pairs of member id and
   * round trip in hundredths of a ms.
   */
  updateTrips(trips: Iterable<readonly [name: string, ms: number]>): readonly (readonly [number, number])[] {
    const changed: [number, number][] = [];
    for (const [name, ms] of trips) {
      const id = this.idOf(name);
      const row = this.#rows[id];
      const trip = Math.round(100 * ms);
      // Skip small changes. Also skip failed ('f') and left ('l') members, because their estimate changes only with the
      // drift of our own coordinate.
      if (!row || row.state === 'f' || row.state === 'l' || Math.abs(trip - row.trip) <= TRIP_SHARE * row.trip)
        continue;
      row.trip = trip;
      changed.push([id, trip]);
    }
    return changed;
  }

  get dictionaries(): Dictionaries {
    const { zones, services, versions } = this.#dictionaries;
    return { zones: zones.texts, services: services.texts, versions: versions.texts };
  }

  get all(): MemberColumns {
    return columnsOf(this.#rows);
  }

  /** Ids of members that the cluster has forgotten. */
  #missing(members: readonly Member[]): readonly number[] {
    if (this.#rows.length - this.#empty === members.length) return [];
    const names = new Set(members.map(({ name }) => name));
    return [...this.#rows.keys()].filter((id) => {
      const { name, state } = this.#rows[id] as Row;
      return state !== FORGOTTEN && !names.has(name);
    });
  }

  #add(name: string): number {
    const id = this.#rows.length;
    this.#ids.set(name, id);
    this.#rows.push({
      name,
      address: '',
      state: FORGOTTEN,
      since: 0,
      zone: 0,
      service: 0,
      version: 0,
      trip: -1,
      source: undefined,
    });
    this.#empty++;
    return id;
  }

  #forget(row: Row, at: number): void {
    row.state = FORGOTTEN;
    row.since = at;
    row.source = undefined;
    this.#empty++;
  }

  #setState(row: Row, { name, status, stalled, startedAt }: Member, since: (name: string) => number): boolean {
    const state = status === 'alive' && stalled ? 'b' : STATES[status];
    if (state === row.state) return false;
    const isNew = row.state === FORGOTTEN;
    if (isNew) this.#empty--;
    row.state = state;
    // For a new member, prefer its start time, because it may have been alive long before this agent heard of it.
    row.since = isNew && state === 'a' ? Math.min(startedAt ?? since(name), since(name)) : since(name);
    return true;
  }

  #setDetails(row: Row, { address, tags, extended, versions }: Member): boolean {
    const { zones, services, versions: versionTexts } = this.#dictionaries;
    const zone = zones.place(tags['zone'] ?? tags['dc'] ?? '');
    const service = services.place(tags['service'] ?? tags['role'] ?? '');
    const version = versionTexts.place(extended ? 'hearsay' : `memberlist ${versions[2]}`);
    if (row.address === address && row.zone === zone && row.service === service && row.version === version)
      return false;
    Object.assign(row, { address, zone, service, version });
    return true;
  }

  #newWords(): Pick<Change, 'dictionaries'> {
    const takeNew = Object.entries(this.#dictionaries).map(
      ([name, dictionary]) => [name, dictionary.takeNew()] as const,
    );
    const filled = takeNew.filter(([, words]) => words.length > 0);
    return filled.length > 0 ? { dictionaries: Object.fromEntries(filled) } : {};
  }
}

function columnsOf(rows: readonly Row[]): MemberColumns {
  return {
    name: rows.map(({ name }) => name),
    address: rows.map(({ address }) => address),
    state: rows.map(({ state }) => state).join(''),
    since: rows.map(({ since }) => since),
    zone: rows.map(({ zone }) => zone),
    service: rows.map(({ service }) => service),
    version: rows.map(({ version }) => version),
    trip: rows.map(({ trip }) => trip),
  };
}
