/**
 * What the agent sends to its viewers: the dashboard, and programs that follow a cluster. All of it is JSON.
 *
 * A viewer gets one snapshot by HTTP, then numbered changes over a WebSocket. If it misses a number, it fetches a new
 * snapshot. A member's `id` is its index in the snapshot's lists. Ids stay valid as long as the field `run` of the
 * messages stays the same. Times are milliseconds of the agent's wall clock, unless a name says otherwise.
 *
 * A viewer on another machine needs a token, or it gets 401. An HTTP request sends the token as
 * `Authorization: Bearer TOKEN`. A WebSocket sends it among its protocols: `['hearsay', 'token.' + base64url(TOKEN)]`.
 */

/** The 401 of an agent without tokens contains this. */
export const NO_TOKENS = 'This agent has none: write one into a file, and start the agent with --http-tokens FILE.';

/**
 * The state of a member as one letter. `a` is alive, `s` suspected, `f` failed and `l` left. `b` is alive with a
 * blocked application. `-` marks the empty row of a member that was forgotten.
 */
export type StateLetter = 'a' | 's' | 'f' | 'l' | 'b' | '-';

/** A table of members in columnar form: one array per field, all of the same length. */
export interface MemberColumns {
  readonly name: readonly string[];
  readonly address: readonly string[];
  /** One StateLetter per member, joined into a string. */
  readonly state: string;
  /** When each member entered its state. */
  readonly since: readonly number[];
  /** Each member's zone, as an index into `Dictionaries.zones`. Index 0 is '', for members without a zone. */
  readonly zone: readonly number[];
  /**
   * Each member's tag `service` or `role`, as an index into `Dictionaries.services`. Index 0 is '', for no such tag.
   */
  readonly service: readonly number[];
  /**
   * Each member's software, as an index into `Dictionaries.versions`: `hearsay` or `memberlist 5`. Members do not
   * gossip their release number.
   */
  readonly version: readonly number[];
  /** Estimated round trip from the agent in hundredths of a millisecond; -1 when it is not known. */
  readonly trip: readonly number[];
}

/**
 * Strings that many members share, referenced by index. The lists only grow, and a change carries only the new entries.
 */
export interface Dictionaries {
  readonly zones: readonly string[];
  readonly services: readonly string[];
  readonly versions: readonly string[];
}

/** The response to `GET /v1/hearsay/snapshot`: the agent's whole view. It is compressed, and has an ETag. */
export interface Snapshot {
  /** A random id of this run of the agent. Change numbers and member ids are valid only while it stays the same. */
  readonly run: string;
  /** The number of the last change that this snapshot includes. The next change on the WebSocket has `number + 1`. */
  readonly number: number;
  readonly at: number;
  readonly agent: AgentInfo;
  readonly dictionaries: Dictionaries;
  readonly members: MemberColumns;
  readonly summary: Summary;
  /** The latest events, oldest first, at most 512. */
  readonly events: readonly LiveEvent[];
  /** The open suspicions, which the suspect may still refute. */
  readonly suspicions: readonly Suspicion[];
  /** How many members joined, failed and left in each of the last 60 minutes, oldest first. */
  readonly lastHour: readonly { readonly joined: number; readonly failed: number; readonly left: number }[];
}

export interface AgentInfo {
  /** Id of the agent's own member. */
  readonly self: number;
  readonly name: string;
  readonly address: string;
  readonly version: string;
  readonly backend: 'native' | 'js';
  readonly server: 'uws' | 'node';
  readonly profile: string;
  readonly startedAt: number;
  /**
   * Theoretical time for an update to reach all members, ms. A member whose member list lags behind ours by less than
   * this still counts as agreeing.
   */
  readonly newsMs: number;
  /** True when the agent has no tokens, so that nobody can change anything over the network. */
  readonly isReadOnly: boolean;
}

/** The summary that the dashboard shows first. */
export interface Summary {
  readonly alive: number;
  readonly suspected: number;
  readonly failed: number;
  readonly left: number;
  readonly blocked: number;
  /** Lifeguard's score of the agent's own member: 0 is healthy, 7 is the worst. */
  readonly health: number;
  /** Zones that no member of the agent's zone reaches. Undefined when there is none. */
  readonly lostZones?: readonly string[];
  /** Present until the agent knows the members and services of its cluster. */
  readonly isJoining?: true;
  /** Services without a passing instance: how many, and the first 16. Undefined when there is none. */
  readonly downServices?: { readonly count: number; readonly names: readonly string[] };
  /** The same for services that are up, but have an instance that neither passes nor is drained. */
  readonly degradedServices?: { readonly count: number; readonly names: readonly string[] };
  /**
   * The problems with shards, such as unavailable shards or discarded state: their number, and the texts of the first
   * 16. `arePast` is present when all shards work again, and only lost state remains. Undefined when there is none.
   */
  readonly shardProblems?: { readonly count: number; readonly texts: readonly string[]; readonly arePast?: true };
  /** The problems in the members' reports: their number, and the first 16. Undefined when there is none. */
  readonly programProblems?: { readonly count: number; readonly first: readonly ProgramProblem[] };
  /** Undefined until the current members have been asked. They are asked only while a viewer is connected. */
  readonly agreement?: Agreement;
}

/** Jobs that wait or fail, a map that is nearly full, or a member that is unhealthy or cannot save its files. */
export interface ProgramProblem {
  readonly kind: 'jobs' | 'map' | 'member';
  /** The name of the jobs, the map or the member. */
  readonly name: string;
  readonly text: string;
}

export interface Agreement {
  readonly at: number;
  /**
   * Three counts: the members that were asked (all that run hearsay), those that answered, and those that agree. A
   * member agrees if it has the same member list, or one that lags by at most `newsMs`.
   */
  readonly asked: number;
  readonly answered: number;
  readonly agree: number;
  /** The ids of up to 16 members whose member list has differed from the agent's for longer than `newsMs`. */
  readonly behind: readonly number[];
}

export type LiveEventKind =
  | 'joined'
  | 'updated'
  | 'suspected'
  | 'answered'
  | 'failed'
  | 'left'
  | 'blocked'
  | 'unblocked'
  | 'conflict'
  // The checks of a service instance have this result now. The text names the instance.
  | 'passing'
  | 'warning'
  | 'critical'
  | 'draining'
  // A drain has ended, and the checks pass.
  | 'undrained'
  // Shard events: shards have no owner, have an owner again, or have lost their state. `text` names the shards.
  | 'unavailable'
  | 'available'
  | 'lost'
  | 'message'
  | 'log';

export interface LiveEvent {
  readonly at: number;
  readonly kind: LiveEventKind;
  /** The id of the member that the event is about, or -1 if there is none. */
  readonly id: number;
  /** Further details, such as the text of a message, or the address in a name conflict. */
  readonly text?: string;
  /** Present when a member that had failed counts as left, because it was pruned. */
  readonly isPruned?: true;
}

/**
 * `WebSocket /v1/hearsay/live`: what changed since `number - 1`. A message is sent at least every 2 s, with only the
 * three required fields if nothing has changed. A viewer that gets none for 5 s marks its view as stale.
 */
export interface Change {
  readonly run: string;
  readonly number: number;
  readonly at: number;
  /** New members. They get consecutive ids, continuing after the highest id so far. */
  readonly added?: MemberColumns;
  readonly dictionaries?: Partial<Dictionaries>;
  /** Members whose state changed. */
  readonly states?: readonly (readonly [id: number, state: StateLetter, since: number])[];
  /** Members whose zone, service, version or address changed. */
  readonly updates?: readonly {
    readonly id: number;
    readonly address: string;
    readonly zone: number;
    readonly service: number;
    readonly version: number;
  }[];
  /** New estimates of round trips, for those that changed by a tenth or more. */
  readonly trips?: readonly (readonly [id: number, trip: number])[];
  readonly summary?: Summary;
  readonly events?: readonly LiveEvent[];
  /**
   * The suspicions that have begun, gained a step or ended. Each is sent in full, so that a viewer can show the
   * remaining suspicion timeout without another request.
   */
  readonly suspicions?: readonly Suspicion[];
}

/** `GET /v1/hearsay/member/:name`: all about one member. */
export interface MemberDetails {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly state: StateLetter;
  readonly since: number;
  /** For a failed member: whether its crash was seen, or it fell silent. */
  readonly failure?: 'crashed' | 'silent';
  readonly incarnation: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly version: string;
  readonly tripMs?: number;
  readonly services: readonly ServiceInstance[];
  /** Its last suspicion, if there was one in the last hour. */
  readonly suspicion?: Suspicion;
  readonly events: readonly LiveEvent[];
}

/**
 * One suspicion, which explains why a member was or was not declared dead.
 *
 * `GET /v1/hearsay/suspicions` lists the suspicions of the last hour, the latest first.
 * `GET /v1/hearsay/suspicions/:name?at=` returns the latest suspicion of the member `name` as the member `at` saw it,
 * or null.
 */
export interface Suspicion {
  readonly id: number;
  readonly name: string;
  readonly startedAt: number;
  /** The suspicion timeout without confirmations by other members, and with enough of them. */
  readonly longestMs: number;
  readonly shortestMs: number;
  readonly outcome: 'waiting' | 'answered' | 'failed' | 'left';
  /** True when the suspicion was ended by evidence that the process has crashed, and not by its timeout. */
  readonly hasCrashed?: boolean;
  readonly steps: readonly SuspicionStep[];
}

export interface SuspicionStep {
  /** The time of this step, in ms after the suspicion's `startedAt`. */
  readonly afterMs: number;
  readonly kind: 'unanswered' | 'suspected' | 'confirmed' | 'answered' | 'failed' | 'left';
  /** The member that reported this step; '' when it is not known. */
  readonly by: string;
  /** The time that the suspect has left to refute the suspicion after this step, ms. */
  readonly leftMs: number;
}

/**
 * How one update has spread to the members.
 *
 * `GET /v1/hearsay/spread?news=rumor` (or `?news=failed`) returns this for the latest update of that kind, or `null` if
 * there was none. Viewers repeat the request until `isComplete` is true. `POST /v1/hearsay/spread` sends a test rumor,
 * which then counts as the latest rumor.
 */
export interface Spread {
  readonly news: 'rumor' | 'broadcast' | 'joined' | 'failed' | 'left';
  /** The member that the update is about, or that sent the rumor or broadcast. */
  readonly about: string;
  readonly startedAt: number;
  /** The number of members that were asked for their time of receipt. For a rumor or a broadcast, all are asked. */
  readonly asked: number;
  /** For each member that answered: when it received the update, ms after the first member did. */
  readonly arrivals: readonly (readonly [id: number, afterMs: number])[];
  /** The theoretical curve: the share of the members that should have the update at each time. */
  readonly expected: readonly (readonly [afterMs: number, share: number])[];
  readonly isComplete: boolean;
}

/**
 * `GET /v1/hearsay/check/:id`: the latest output of a service instance's check. The agent fetches it from the member
 * that runs the instance.
 */
export interface CheckOutput {
  readonly output: string;
}

/**
 * `GET /v1/hearsay/services`. A service may have ten thousand instances, so they are only counted, and just those with
 * a problem are listed.
 */
export interface ServiceSummary {
  readonly name: string;
  /** No instance passes its checks. */
  readonly isDown: boolean;
  /** The number of instances, including those of failed members. */
  readonly instances: number;
  readonly passing: number;
  /** Names of the zones that have an instance. */
  readonly zones: readonly string[];
  /** The instances that do not pass their checks, the worst first, at most 100. */
  readonly problems: readonly ServiceInstance[];
}

/** `GET /v1/hearsay/services/:name`. */
export interface ServiceDetails {
  readonly name: string;
  readonly isDown: boolean;
  /** The worst first. */
  readonly instances: readonly ServiceInstance[];
}

export interface ServiceInstance {
  readonly service: string;
  readonly id: string;
  readonly member: string;
  readonly address: string;
  readonly port: number;
  /** `failed` means that the member that runs the instance has failed. */
  readonly status: 'passing' | 'warning' | 'critical' | 'draining' | 'failed';
  readonly since: number;
  readonly tags: readonly string[];
}

/**
 * `GET /v1/hearsay/maps`: the replicated maps that this agent has open. `POST /v1/hearsay/maps/:name` opens a map that
 * other members have, and returns its summary. `GET /v1/hearsay/map-names` lists the names of such maps.
 */
export interface MapSummary {
  readonly name: string;
  readonly keys: number;
  readonly bytes: number;
  /** The number of members with which the agent has compared this map, and how many of them had the same contents. */
  readonly compared: number;
  readonly same: number;
  readonly lastChangeAt: number;
}

/** `GET /v1/hearsay/maps/:name?prefix=&after=`: the next 100 entries by key, after the key `after`. With `?key=`, only that entry, with its whole text. */
export interface MapEntries {
  readonly entries: readonly MapEntry[];
  /** True when more entries follow this page. */
  readonly isMore: boolean;
}

export interface MapEntry {
  readonly key: string;
  /** The first 200 bytes as text; undefined when the value is not text. */
  readonly text?: string;
  /** Present when `text` is only the beginning of the value. */
  readonly isCut?: true;
  readonly bytes: number;
  /** `by` is the member that wrote the entry, and `at` is the time of the write on that member's clock. */
  readonly by: string;
  readonly at: number;
}

/**
 * A link from the agent's zone to another zone, as the relays see it. Relays are the members of a zone that communicate
 * with other zones.
 */
export interface Line {
  readonly zone: string;
  /** 0 while both zones have the same list of members. Otherwise the time since the lists were last equal. */
  readonly lagMs: number;
  /** Bytes sent and received on this link since the relays started. */
  readonly sent: number;
  readonly received: number;
  /** Bytes per second, averaged over the last ten seconds. */
  readonly sentPerSecond: number;
  readonly receivedPerSecond: number;
}

/** `GET /v1/hearsay/network`: round trips between zones, as members have estimated or measured them. */
export interface Network {
  readonly zones: readonly string[];
  /** Median round trip from zone to zone, ms: `trips[from][to]`; null when it is not known. */
  readonly trips: readonly (readonly (number | null)[])[];
  /** The baseline: the round trips an hour ago, or when the agent started. */
  readonly usual: readonly (readonly (number | null)[])[];
  /** Zones that no member of the agent's zone can reach. */
  readonly lost: readonly string[];
  readonly lines: readonly Line[];
  /**
   * The members' positions on a plane in which distance approximates the round trip. The lists have the same length,
   * and the unit is ms.
   */
  readonly places: {
    readonly id: readonly number[];
    readonly x: readonly number[];
    readonly y: readonly number[];
    /** Each member's Vivaldi height, which is added to every distance from or to it. */
    readonly height: readonly number[];
  };
}

/**
 * `GET /v1/hearsay/traffic`: what this member sent and received, a value for each 5 s of the last 15 minutes.
 */
export interface Traffic {
  readonly everyMs: number;
  readonly endsAt: number;
  /**
   * The count in each interval, by name of the series: `packetsSent`, `packetsReceived`, `bytesSent`, `bytesReceived`,
   * `probes`, `unanswered`.
   */
  readonly series: Readonly<Record<string, readonly number[]>>;
  /** The number of dropped packets since the start, for each reason. Some reasons come with advice for the operator. */
  readonly drops: readonly { readonly reason: string; readonly count: number; readonly advice?: string }[];
  /** The number of waiting messages in each queue, by queue name. */
  readonly queues: Readonly<Record<string, number>>;
}
