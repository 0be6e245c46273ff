import type { LayerPort, MemberRef } from '../../../core/protocol/layer.ts';
import type { Address } from '../../../core/util/address.ts';
import type { ByteReader } from '../../../core/util/byte-reader.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { RecentIds } from '../../../core/util/recent-ids.ts';
import type { AttachedLeaves } from './attached-leaves.ts';
import { DELIVERY, encodeFrame, FRAME, textField, UNICAST_IDS_MAX, words } from './message.ts';

const NOWHERE: Address = { ip: new Uint8Array(4), port: 0 };

/** A message of send() to or from a leaf. */
export interface Unicast {
  readonly to: string;
  readonly from: string;
  /**
   * The message's id, by which the receiver drops duplicates. It stays the same when the message is retried on another
   * route.
   */
  readonly id: number;
  readonly data: Uint8Array;
}

/** A callback that receives the outcome of a delivery: a DELIVERY code. */
type Done = (delivery: number) => void;

/** The requests that UnicastRouter sends to other members. `done` gets undefined when no reply has come. */
export interface UnicastPort {
  /** Asks a member to deliver a message. */
  forward(to: MemberRef, fields: readonly Uint8Array[], done: (reply: Uint8Array | undefined) => void): void;
  /** Looks up the names of the core members (full cluster members) to which the leaf `name` is attached. */
  find(name: string, done: (cores: readonly string[] | undefined) => void): void;
}

/** Routes messages to the program of a member or a leaf, wherever it is. */
export class UnicastRouter {
  readonly #port: LayerPort;
  readonly #leaves: AttachedLeaves;
  readonly #host: UnicastPort;
  #received: RecentIds | undefined;
  #lastId: number | undefined;

  constructor(port: LayerPort, leaves: AttachedLeaves, host: UnicastPort) {
    this.#port = port;
    this.#leaves = leaves;
    this.#host = host;
  }

  /** The id for a message of our program. */
  nextId(): number {
    this.#lastId = ((this.#lastId ?? Math.floor(this.#port.random() * 2 ** 32)) + 1) >>> 0;
    return this.#lastId;
  }

  send(nowMs: number, unicast: Unicast, done: Done): void {
    const port = this.#port;
    const member = port.find(unicast.to);
    if (unicast.to === port.self.name || this.#leaves.find(unicast.to)) this.#deliver(nowMs, unicast, done);
    else if (member) this.#tryEach(port.has(member) ? [member] : [], unicast, DELIVERY.absent, done);
    else
      this.#host.find(unicast.to, (cores) => {
        // `cores` is undefined when the lookup of the leaf has timed out. The message has not been sent in that case,
        // so report DELIVERY.absent, and not DELIVERY.unknown ("may have arrived").
        this.#tryEach(cores?.flatMap((core) => port.find(core) ?? []) ?? [], unicast, DELIVERY.absent, done);
      });
  }

  /** Another member asks us to deliver a message (SUBJECT.deliver). */
  onForwarded(nowMs: number, fields: ByteReader, done: Done): void {
    const [, from, to, id] = [fields.text(), fields.text(), fields.text(), fields.u32()];
    if (fields.ok) this.#deliver(nowMs, { to, from, id, data: fields.rest() }, done);
    else this.#port.refuse();
  }

  /**
   * Tries to deliver the message through each of these members in turn. `soFar` is the result of the routes that were
   * tried before.
   */
  #tryEach([member, ...others]: readonly MemberRef[], unicast: Unicast, soFar: number, done: Done): void {
    if (member === undefined) {
      done(soFar);
      return;
    }
    const next = (reply: Uint8Array | undefined): void => {
      const delivery = reply?.[0] ?? DELIVERY.unknown;
      if (delivery === DELIVERY.arrived) done(delivery);
      else this.#tryEach(others, unicast, Math.max(soFar, delivery), done);
    };
    const [to, from] = [textField(unicast.to), textField(unicast.from)];
    this.#host.forward(member, [textField(''), from, to, words(unicast.id), unicast.data], next);
  }

  /** Gives a message to our program, or to a leaf that is attached here. */
  #deliver(nowMs: number, { to, from, id, data }: Unicast, done: Done): void {
    const leaf = this.#leaves.find(to);
    if (to === this.#port.self.name) {
      this.#received ??= new RecentIds(UNICAST_IDS_MAX);
      if (this.#received.add(`${id} ${from}`))
        this.#port.deliver(this.#port.find(from) ?? { name: from, address: NOWHERE }, data.slice(), true);
      done(DELIVERY.arrived);
    } else if (leaf) {
      const frame = encodeFrame(FRAME.message, id, textField(from), data);
      const onEnd = (isConfirmed: boolean): void => done(isConfirmed ? DELIVERY.arrived : DELIVERY.unknown);
      if (!this.#leaves.post(nowMs, leaf, frame, onEnd)) done(DELIVERY.full);
    } else done(DELIVERY.absent);
  }
}

/** Converts a DELIVERY code to the error with which send() rejects; undefined when the message has arrived. */
export function deliveryError(to: string, delivery: number): HearsayError | undefined {
  if (delivery === DELIVERY.arrived) return undefined;
  const name = JSON.stringify(to);
  if (delivery === DELIVERY.absent)
    return new HearsayError('ERR_MEMBER_UNKNOWN', `send: no member and no leaf is named ${name}`);
  if (delivery === DELIVERY.full)
    return new HearsayError('ERR_SEND_QUEUE_FULL', `send: too many messages wait for ${name}; await earlier calls`);
  return new HearsayError('ERR_TIMEOUT', `send: ${name} has not confirmed the message in time; it may have arrived`);
}
