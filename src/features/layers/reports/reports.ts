import type {
  Layer,
  LayerKind,
  LayerPort,
  MemberDigest,
  MemberRef,
  RecentUpdate,
} from '../../../core/protocol/layer.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';
import { type AnyCommand, type Command, refuseCommand } from '../command.ts';
import { Asker, type AskResult, OUTCOME } from '../messages/requests.ts';

/** Number of test rumors that are remembered. */
export const RUMORS_KEPT = 64;
/**
 * The time within which all members learn of a member change, ms. If two members heard of a change further apart than
 * this, they heard of different updates.
 */
const SAME_UPDATE_MS = 60_000;
/** The maximum age of the member-list digest that we send in an answer, ms. */
const DIGEST_AGE_MS = 1000;
/** In an answer about how long ago an update arrived, this value means that the update never arrived. */
const NOT_HEARD = 0xffffffff;
const MS_MAX = NOT_HEARD - 1;
/** Measured round trips are capped at this, ms. A request without an answer is retransmitted before then. */
const TRIP_MS_MAX = 1000;

export interface ReportRequest {
  /** How many random members to ask. If undefined, all. */
  readonly ask: number | undefined;
  readonly timeoutMs: number;
}

/** Whether other members have the same member list as this node. */
export interface Agreement {
  /** Number of members that were asked. They are chosen at random among living members that run hearsay. */
  readonly asked: number;
  /** Members that answered in time. */
  readonly answered: number;
  /** Members that know the same living members as this node. */
  readonly same: number;
  /** The number of members whose member list differs from ours, even though updates have had time to reach them. */
  readonly differ: number;
  /**
   * The names of the members whose list differs. When all members were asked, at most eight are named for each
   * different list.
   */
  readonly behind: readonly string[];
  /** How long an update usually takes to reach all members, in ms. */
  readonly newsMs: number;
}

/**
 * An update that this member has received, with its age. The commands `news`, `rumor` and `spread` use this type. The
 * kind 'rumor' is a test message, which is never delivered to programs.
 */
export interface AgedUpdate {
  readonly kind: RecentUpdate['kind'] | 'rumor';
  readonly about: string;
  readonly id: string;
  /** How long ago this member received it, in ms. */
  readonly agoMs: number;
}

type SpreadRequest = ReportRequest & { readonly news: AgedUpdate };

/**
 * The answer of the command `spread`. Names and times are parallel arrays, which are much faster to copy to another
 * thread than an array of pairs.
 */
export interface Arrivals {
  /** The members that have received the update, including this member, in the order of arrival. */
  readonly names: readonly string[];
  /** How much later than the first member each one received it, in ms. */
  readonly afterMs: Float64Array;
  /** Members that have not received it. */
  readonly unaware: readonly string[];
  readonly silent: readonly string[];
}

export interface ReportsCommands {
  agreement: { args: ReportRequest; answer: Agreement };
  news: { args: undefined; answer: readonly AgedUpdate[] };
  rumor: { args: undefined; answer: AgedUpdate };
  spread: { args: SpreadRequest; answer: Arrivals };
}

/**
 * What members say in the layer `reports` (docs/internals/wire.md §15), all little-endian:
 *
 *   request   0 | id f64 | time f64 | subject u8 | ago u32 | text
 *   answer    1 | id f64 | time f64 | three u32
 *   rumor     2 | id f64
 *
 * `time` is what the asker's clock said when it sent the request. The answer repeats it, so the round trip is known
 * even when the request was sent twice. A member gossips a rumor when it first receives it.
 *
 * For the subject `members`, the answer's first two u32 are a digest of the living members: the sum of their ring
 * positions, and the sum of the hashes of these positions. For the other subjects, the first u32 says how long ago the
 * member received the update, and `ffffffff` means that it has not received it.
 */
const REPORT = { request: 0, answer: 1, rumor: 2 } as const;

/** What a request is about. All but `members` ask: "When did you receive this update?" */
const REPORT_SUBJECT = { members: 0, join: 1, update: 2, dead: 3, leave: 4, broadcast: 5, rumor: 6 } as const;

const RUMOR_BYTES = 9;
const HEADER_BYTES = 17;
const ANSWER_BYTES = HEADER_BYTES + 12;
/** A name has at most 512 bytes. */
const REPORT_BYTES_MAX = HEADER_BYTES + 5 + 512;

interface ReportQuery {
  readonly kind: typeof REPORT.request;
  readonly id: number;
  readonly sentMs: number;
  readonly subject: number;
  /**
   * How long ago the asker itself received the update, in ms. This distinguishes two failures of the same
   * member.
   */
  readonly agoMs: number;
  /** The name of a member, or the id of a broadcast. */
  readonly text: string;
}

interface ReportAnswer {
  readonly kind: typeof REPORT.answer;
  readonly id: number;
  readonly sentMs: number;
  /**
   * For the subject `members`, the first two values are the digest of the member list (see REPORT). The third says for
   * how many ms that list has not changed. For the other subjects, the first value says how many ms ago the update
   * arrived.
   */
  readonly values: readonly [number, number, number];
}

interface ReportRumor {
  readonly kind: typeof REPORT.rumor;
  readonly id: number;
}

function encodeReportQuery({ id, sentMs, subject, agoMs, text }: Omit<ReportQuery, 'kind'>): Uint8Array {
  const name = bytesOf(text);
  const out = new ByteWriter(HEADER_BYTES + 5 + name.length).u8(REPORT.request).f64(id).f64(sentMs);
  return out.u8(subject).u32(agoMs).bytes(name).finish();
}

function encodeReportAnswer({ id, sentMs, values }: Omit<ReportAnswer, 'kind'>): Uint8Array {
  const out = new ByteWriter(ANSWER_BYTES).u8(REPORT.answer).f64(id).f64(sentMs);
  return out.u32(values[0]).u32(values[1]).u32(values[2]).finish();
}

function encodeReportRumor(id: number): Uint8Array {
  return new ByteWriter(RUMOR_BYTES).u8(REPORT.rumor).f64(id).finish();
}

/** Returns undefined when the body is not valid. */
function parseReport(body: Uint8Array): ReportQuery | ReportAnswer | ReportRumor | undefined {
  const input = new ByteReader(body);
  const [kind, id] = [input.u8(), input.f64()];
  if (!Number.isSafeInteger(id)) return undefined;
  if (kind === REPORT.rumor && body.length === RUMOR_BYTES) return { kind, id };
  const sentMs = input.f64();
  if (!Number.isSafeInteger(sentMs)) return undefined;
  if (kind === REPORT.answer && body.length === ANSWER_BYTES)
    return { kind, id, sentMs, values: [input.u32(), input.u32(), input.u32()] };
  const [subject, agoMs] = [input.u8(), input.u32()];
  if (!input.ok || kind !== REPORT.request || subject > REPORT_SUBJECT.rumor) return undefined;
  return { kind, id, sentMs, subject, agoMs, text: textOf(input.rest()) };
}

/**
 * Answers queries about what this member knows: which members are alive, and when it received an update. It runs on the
 * engine's thread, so a busy program does not delay it.
 */
export const reports: LayerKind<undefined> = {
  id: 4,
  name: 'reports',
  limits: { bodyBytes: REPORT_BYTES_MAX, perSecond: 200, answers: 1 },
  create: (port) => new Reports(port),
};

class Reports implements Layer {
  readonly #port: LayerPort;
  readonly #asker: Asker;
  /** When each test rumor arrived, by its id, the oldest first. */
  readonly #rumors = new BoundedMap<number, number>(RUMORS_KEPT);
  #nowMs = 0;

  constructor(port: LayerPort) {
    this.#port = port;
    this.#asker = new Asker({
      members: port,
      randomId: () => this.#randomId(),
      send: (nowMs, to, id, data) => this.#ask(nowMs, to, id, data),
    });
  }

  get dueMs(): number | undefined {
    return this.#asker.dueMs;
  }

  membersChanged(nowMs: number): void {
    this.#asker.onMembersChanged(nowMs);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#asker.tick(nowMs);
  }

  receive(nowMs: number, from: MemberRef, body: Uint8Array): void {
    this.#nowMs = nowMs;
    const message = parseReport(body);
    if (message === undefined) this.#port.refuse();
    else if (message.kind === REPORT.rumor) this.#hear(message.id);
    else if (message.kind === REPORT.request) this.#answer(from, message);
    else this.#asker.onAnswer(message.id, from.name, packed(nowMs, message));
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<ReportsCommands>;
    this.#nowMs = nowMs;
    if (name === 'agreement') this.#agreement(args, answer);
    else if (name === 'news')
      answer(this.#port.view.news().map(({ heardMs, ...one }) => ({ ...one, agoMs: nowMs - heardMs })));
    else if (name === 'rumor') answer(this.#startRumor());
    else if (name === 'spread') this.#spread(args, answer);
    else refuseCommand(name, answer);
  }

  // Outgoing requests

  #agreement({ ask, timeoutMs }: ReportRequest, answer: (value: Agreement | Error) => void): void {
    this.#askAll(ask, timeoutMs, REPORT_SUBJECT.members, 0, '', (result) => answer(this.#compare(result)), answer);
  }

  #compare({ answers, silent }: AskResult): Agreement {
    const { newsMs } = this.#port.view;
    const allowedMs = newsMs + DIGEST_AGE_MS;
    const lately = this.#port.view.digestsSince(this.#nowMs - allowedMs);
    let same = 0;
    const behind: string[] = [];
    for (const { name, data } of answers) {
      const [first, second, unchangedMs] = unpacked(data).values;
      const isLike = ({ sums }: MemberDigest): boolean => sums[0] === first && sums[1] === second;
      if (isLike(this.#port.view.digest())) same++;
      else if (unchangedMs >= allowedMs && lately?.some(isLike) === false) behind.push(name);
    }
    return {
      asked: answers.length + silent.length,
      answered: answers.length,
      same,
      differ: behind.length,
      behind,
      newsMs,
    };
  }

  #spread({ ask, timeoutMs, news }: SpreadRequest, answer: (value: Arrivals | Error) => void): void {
    const { kind, about, id, agoMs } = news;
    const heardMs = this.#nowMs - agoMs;
    const finish = ({ answers, silent }: AskResult): void => {
      const heard: { name: string; atMs: number }[] = [{ name: this.#port.self.name, atMs: heardMs }];
      const unaware: string[] = [];
      for (const { name, data } of answers) {
        const { atMs, values } = unpacked(data);
        if (values[0] === NOT_HEARD) unaware.push(name);
        else heard.push({ name, atMs: atMs - values[0] });
      }
      // The arrival times are estimated from round trips, so they can be too early. Clamp them to the time at the
      // update's origin (the member `about`), because no member can have known the update before it.
      const sentMs = heard.find(({ name }) => name === about)?.atMs ?? Number.NEGATIVE_INFINITY;
      for (const each of heard) each.atMs = Math.max(each.atMs, sentMs);
      heard.sort((a, b) => a.atMs - b.atMs || Number(b.name === about) - Number(a.name === about));
      const firstMs = heard[0]?.atMs ?? 0;
      answer({
        names: heard.map(({ name }) => name),
        afterMs: Float64Array.from(heard, ({ atMs }) => atMs - firstMs),
        unaware,
        silent,
      });
    };
    this.#askAll(ask, timeoutMs, REPORT_SUBJECT[kind], heardMs, id || about, finish, answer);
  }

  #askAll(
    count: number | undefined,
    timeoutMs: number,
    subject: number,
    heardMs: number,
    text: string,
    finish: (result: AskResult) => void,
    fail: (problem: Error) => void,
  ): void {
    const members = count === undefined ? this.#port.members() : this.#port.sample(count);
    const name = bytesOf(text);
    const data = new ByteWriter(8 + name.length).f64(heardMs).bytes(name).finish();
    const to = members.map((member) => member.name);
    this.#asker.ask(this.#nowMs, { to, requestKind: subject, data, timeoutMs }, (result) =>
      result instanceof Error ? fail(result) : finish(result),
    );
  }

  /**
   * Sends a request. `asked` is what the Asker has stored: the subject (1 byte), the timeout (4 bytes), and then the
   * data.
   */
  #ask(nowMs: number, to: string, id: number, asked: Uint8Array): boolean {
    const member = this.#port.find(to);
    if (member === undefined) return true;
    const heardMs = new ByteReader(asked, 5).f64();
    const agoMs = Math.min(MS_MAX, Math.max(0, nowMs - heardMs));
    const text = textOf(asked.subarray(13));
    this.#port.send(member, encodeReportQuery({ id, sentMs: nowMs, subject: asked[0] as number, agoMs, text }));
    return this.#port.has(member);
  }

  #startRumor(): AgedUpdate {
    const id = this.#randomId();
    this.#hear(id);
    return { kind: 'rumor', about: this.#port.self.name, id: String(id), agoMs: 0 };
  }

  // Incoming requests

  #answer(from: MemberRef, { id, sentMs, subject, agoMs, text }: ReportQuery): void {
    const values =
      subject === REPORT_SUBJECT.members ? this.#list() : ([this.#heardAgo(subject, agoMs, text), 0, 0] as const);
    this.#port.send(from, encodeReportAnswer({ id, sentMs, values }));
  }

  #list(): ReportAnswer['values'] {
    const [first, second] = this.#port.view.digest().sums;
    return [first, second, Math.min(MS_MAX, this.#nowMs - this.#port.view.membersChangedMs)];
  }

  /** How long ago we received an update, in ms. `askersAgoMs` is how long ago the asker received it. */
  #heardAgo(subject: number, askersAgoMs: number, text: string): number {
    let heardMs = subject === REPORT_SUBJECT.rumor ? this.#rumors.get(Number(text)) : undefined;
    let leastMs = SAME_UPDATE_MS;
    for (const one of this.#port.view.news()) {
      if (REPORT_SUBJECT[one.kind] !== subject || (one.id || one.about) !== text) continue;
      // Several updates can match, for example if a member has failed twice recently. Choose the one whose age here is
      // closest to its age at the asker.
      const apartMs = one.id === '' ? Math.abs(this.#nowMs - one.heardMs - askersAgoMs) : 0;
      if (apartMs >= leastMs) continue;
      leastMs = apartMs;
      heardMs = one.heardMs;
    }
    return heardMs === undefined ? NOT_HEARD : Math.min(MS_MAX, this.#nowMs - heardMs);
  }

  /** Passes a test rumor on if it is new. */
  #hear(id: number): void {
    if (this.#rumors.has(id)) return;
    this.#rumors.set(id, this.#nowMs);
    this.#port.gossip(encodeReportRumor(id));
  }

  #randomId(): number {
    return Math.floor(this.#port.random() * 2 ** 21) * 2 ** 32 + Math.floor(this.#port.random() * 2 ** 32);
  }
}

/**
 * Encodes an answer as bytes for the Asker to store: the outcome, the estimated time at which the member answered (on
 * our clock), and the values.
 */
function packed(nowMs: number, { sentMs, values }: ReportAnswer): Uint8Array {
  const tripMs = Math.min(TRIP_MS_MAX, Math.max(0, nowMs - sentMs));
  const out = new Uint8Array(1 + 8 * 4);
  out[0] = OUTCOME.answer;
  out.set(new Uint8Array(Float64Array.of(nowMs - tripMs / 2, ...values).buffer), 1);
  return out;
}

function unpacked(data: Uint8Array): { readonly atMs: number; readonly values: ReportAnswer['values'] } {
  const [atMs = 0, first = 0, second = 0, third = 0] = new Float64Array(data.slice().buffer);
  return { atMs, values: [first, second, third] };
}
