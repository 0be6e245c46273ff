import type { PacketCodec } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { EVIDENCE, MESSAGE, STATUS } from '../../wire/constants.ts';
import { type Accusation, encodeDead, encodeSuspect } from '../../wire/messages.ts';
import { UPDATE_BYTES_MAX } from '../packets/direct-updates.ts';
import { areBothFast, type Context } from '../table/context.ts';
import { nextAccused, RecordView } from '../table/record-view.ts';
import type { Suspicion } from '../table/suspicion.ts';
import type { AccusationChecks, AccusationKind } from './accusation-checks.ts';

/** All engines of a thread use these, each during one call. */
const record = new RecordView();
const message = new Uint8Array(UPDATE_BYTES_MAX);

interface Table {
  suspicion(slot: number): Suspicion | undefined;
  /** Applies a message without screening it. */
  learn(nowMs: number, message: Uint8Array): void;
}

/**
 * Screens the accusations of others before the member table sees them (protocol §12.4). An accuser that was
 * cut off is wrong about everybody, and need not know it. So a dead declaration counts at once only if its
 * accuser reached a majority meanwhile. Any other waits until we have failed to reach the accused ourselves.
 */
export class Accusations {
  readonly #context: Context;
  readonly #checks: AccusationChecks;
  readonly #table: Table;

  constructor(context: Context, checks: AccusationChecks, table: Table) {
    this.#context = context;
    this.#checks = checks;
    this.#table = table;
  }

  /**
   * Refuses those of the records [first, first + count) that need a check. They are a datagram from `from`.
   */
  screenPacket(nowMs: number, from: Address, codec: PacketCodec, first: number, count: number): void {
    const { config, members } = this.#context;
    const sender = members.slotAt(from);
    const isFromMember = sender >= 0 && members.status(sender) <= STATUS.suspect;
    if (isFromMember && !config.extensions) return;
    for (let i = first; i < first + count; i++) {
      const { kind, ext, isRefused } = record.of(codec, i);
      if ((kind !== MESSAGE.dead && kind !== MESSAGE.suspect) || isRefused) continue;
      if (isFromMember && kind === MESSAGE.dead && (ext & EVIDENCE.confirmed) !== 0) continue;
      const slot = this.#accused();
      if (slot < 0) continue;
      if (kind === MESSAGE.dead && record.isFrom(record.name)) {
        // A leave is no accusation. One from an unknown address may be forged, so the member hears of it.
        if (!isFromMember) this.#checks.add(slot, record.number, undefined);
      } else if (this.#needsCheck(slot, isFromMember)) {
        const claim = kind === MESSAGE.suspect ? 'suspect' : isFromMember ? 'credible' : 'dead';
        this.#check(slot, kind, record.from.slice(), claim, ext & EVIDENCE.crashed);
      }
    }
    this.#checks.start(nowMs);
  }

  /** The same for node states. `sender` is the slot of the member that has sent them, -1 when unknown. */
  screenStates(nowMs: number, sender: number, codec: PacketCodec, first: number, count: number): void {
    const { config, members, scope, self } = this.#context;
    if (!config.extensions) return;
    const end = first + count;
    for (let i = nextAccused(codec, first, end); i < end; i = nextAccused(codec, i + 1, end)) {
      const { status, number } = record.of(codec, i);
      const slot = this.#accused();
      if (slot < 0 || members.ext(slot) === 0) continue;
      if (scope.has(slot)) {
        if (members.status(slot) === STATUS.alive)
          this.#check(slot, MESSAGE.suspect, self.name, status === STATUS.dead ? 'dead' : 'suspect');
      } else if (status === STATUS.dead) {
        // Only a known sender can pass on the dead declaration of another zone.
        if (sender >= 0 && scope.believes(MESSAGE.dead, slot, sender))
          this.#check(slot, MESSAGE.dead, self.name, 'dead');
        else this.#checks.add(slot, number, undefined);
      }
    }
    this.#checks.start(nowMs);
  }

  /**
   * The slot of the other living member that the record accuses; -1 when there is none, or it is outdated.
   */
  #accused(): number {
    const { members } = this.#context;
    const slot = members.find(record.name);
    if (slot < 0 || members.isSelf(slot) || members.status(slot) > STATUS.suspect) return -1;
    return record.number >= members.incarnation(slot) && members.hasAddress(slot) ? slot : -1;
  }

  #needsCheck(slot: number, isFromMember: boolean): boolean {
    const { members } = this.#context;
    // SWIM's suspicion has to spread to collect confirmations. It is checked before it ends.
    if (record.kind === MESSAGE.suspect && !this.#isOnRing(slot)) return false;
    const accuser = members.find(record.from);
    const isOfMemberlist = isFromMember && members.ext(accuser < 0 ? slot : accuser) === 0;
    return !isOfMemberlist && this.#table.suspicion(slot)?.isChecked !== true;
  }

  #isOnRing(slot: number): boolean {
    return areBothFast(this.#context, slot) && this.#context.scope.isNear(slot);
  }

  #check(slot: number, kind: number, from: Uint8Array, claim: AccusationKind, crashed = 0): void {
    const incarnation = record.number;
    // On the ring a check lasts as long as a suspicion, and replaces it.
    const encode = kind === MESSAGE.dead || this.#isOnRing(slot) ? encodeDead : encodeSuspect;
    record.refuse();
    const apply = (nowMs: number, isConfirmed: boolean): void => {
      const evidence = crashed | (isConfirmed ? EVIDENCE.confirmed : 0);
      const accusation: Accusation = { incarnation, node: this.#context.members.nameBytes(slot), from, evidence };
      this.#table.learn(nowMs, message.subarray(0, encode(message, 0, accusation)));
    };
    this.#checks.add(slot, incarnation, apply, claim);
  }
}
