import type { Address } from '../../util/address.ts';
import { invalidArgument } from '../../util/error-helpers.ts';
import { ringPosition } from '../../util/ring.ts';
import {
  EXT,
  LEAP_PAUSE_MS,
  MESSAGE,
  META_BYTES_MAX,
  NAME_BYTES_MAX,
  START_BIT,
  START_BYTES,
  STATUS,
} from '../../wire/constants.ts';
import { WithSections } from '../arenas/header.ts';
import type { MemberTableSections } from '../arenas/member-table.ts';
import {
  type Arena,
  CHANGE_FLAG,
  CHANGE_KIND,
  MERGE_FLAG,
  type MemberTable,
  NEED,
  type PacketCodec,
} from '../contract.ts';
import { CROWDED, NO_RECORD, RECORD, RECORD_FLAG, ROW, ROW_FLAG, TABLE } from '../layout.ts';
import { encodeChange } from './change-encoder.ts';
import { isCommonDatagram, isCommonUpdate } from './fast-merge.ts';
import type { JsInterner } from './interner.ts';
import { isOlder, MemberOrder } from './member-order.ts';
import { MemberRows } from './member-rows.ts';
import { nodeStateSize, writeNodeState } from './node-state.ts';
import {
  areDifferentBoots,
  countedIncarnation,
  extContradicts,
  extSupersedes,
  isStaleUpdate,
  layersContradict,
  PRECEDENCE,
  refutingIncarnation,
  supersedes,
  UPDATE_FLAG,
} from './precedence.ts';
import {
  hasMeta,
  hasOffers,
  isRecordAt,
  knownStart,
  layersIn,
  layersOf,
  ProfileDraft,
  sameBytes,
  startFieldIn,
  startIn,
} from './profile-draft.ts';
import { RowCopier } from './row-copier.ts';

/** The TypeScript twin of the member table. native/kernels/member_table.hpp follows it byte for byte. */
export class JsMemberTable extends WithSections<MemberTableSections> implements MemberTable {
  readonly backend = 'js';
  readonly names: JsInterner;
  readonly profiles: JsInterner;
  readonly #rows: MemberRows;
  #copier: RowCopier | undefined;
  readonly #order: MemberOrder;
  /** Scratch space for the profile (address, versions and metadata) in the alive record that is being applied. */
  readonly #draft: ProfileDraft;

  /** Throws ERR_ARENA_INVALID when createMemberTableArena() has not made `arena`. */
  constructor(arena: Arena, names: JsInterner, profiles: JsInterner) {
    super();
    this.names = names;
    this.profiles = profiles;
    this.#rows = new MemberRows(arena);
    Object.assign(this, this.#rows.sections);
    this.#order = new MemberOrder(this.#rows, names, profiles);
    this.#draft = new ProfileDraft(profiles);
  }

  get arena(): Arena {
    return this.#rows.arena;
  }
  get u8(): Uint8Array {
    return this.#rows.u8;
  }
  get u32(): Uint32Array {
    return this.#rows.u32;
  }

  setArena(arena: Arena): void {
    this.#rows.setArena(arena);
    Object.assign(this, this.#rows.sections);
  }

  merge(nowMs: number, codec: PacketCodec, first: number, count: number, flags: number): number {
    if (first + count > codec.recordCapacity) {
      throw invalidArgument(`first + count: expected at most ${codec.recordCapacity} records, got ${first + count}`);
    }
    const rows = this.#rows;
    const began = rows.begin();
    rows.nowMs = nowMs;
    rows.isFastMerge = (flags & MERGE_FLAG.fastPath) !== 0;
    rows.setWord(TABLE.outCount, 0);
    rows.setWord(TABLE.need, NEED.none);
    let used = 0;
    for (; used < count; used++) {
      const need = this.#apply(nowMs, codec, first + used, flags);
      if (need !== NEED.none) {
        rows.setWord(TABLE.need, need);
        break;
      }
    }
    rows.isFastMerge = false;
    rows.end(began);
    return used;
  }

  absorb(nowMs: number, codec: PacketCodec, first: number, count: number, from: Address): boolean {
    const isCommon = isCommonDatagram(this.#rows, this, codec, first, count, from);
    return isCommon && this.merge(nowMs, codec, first, count, MERGE_FLAG.fastPath) === count;
  }

  accuse(nowMs: number, slot: number, kind: number, incarnation: number, evidence = 0): number {
    const rows = this.#rows;
    if (!rows.isUsed(slot) || (kind !== MESSAGE.suspect && kind !== MESSAGE.dead)) return 0;
    const began = rows.begin();
    rows.nowMs = nowMs;
    rows.setWord(TABLE.outCount, 0);
    // When we declare ourselves dead, accuser and accused are the same, which means that we leave (§9.4 step 4).
    const isSelf = rows.word(TABLE.selfSlot) === slot + 1;
    const status = kind === MESSAGE.suspect ? STATUS.suspect : isSelf ? STATUS.left : STATUS.dead;
    this.#accuseRow(nowMs, slot, status, incarnation >>> 0, NO_RECORD, evidence);
    rows.end(began);
    return rows.word(TABLE.outCount);
  }

  find(name: Uint8Array): number {
    return this.slotOf(this.names.lookup(name));
  }

  slotOf(nameId: number): number {
    return this.#rows.slotOf(nameId);
  }

  nextProbe(nowMs: number, reapAfterMs: number): number {
    return this.#order.nextProbe(nowMs, reapAfterMs);
  }

  sample(nowMs: number, count: number, mask: number, deadForMs: number, exceptSlot: number): number {
    return this.#order.sample(nowMs, count, mask, deadForMs, exceptSlot);
  }

  setOwnExt(ext: number, nowMs = 0): void {
    const rows = this.#rows;
    const slot = rows.word(TABLE.selfSlot) - 1;
    if (slot < 0) return;
    const word = (rows.at(slot) + ROW.ext) >>> 2;
    if (rows.u32[word] === ext >>> 0) return;
    const began = rows.begin();
    rows.tally(slot, -1);
    rows.u32[word] = ext;
    rows.tally(slot, 1);
    rows.markChanged();
    rows.nowMs = nowMs;
    rows.note(CHANGE_KIND.ext, slot, rows.u8[rows.at(slot) + ROW.status] as number, CHANGE_FLAG.self);
    rows.end(began);
  }

  noteExt(slot: number, ext: number, nowMs = 0): number {
    const rows = this.#rows;
    rows.nowMs = nowMs;
    rows.setWord(TABLE.outCount, 0);
    if (!rows.isUsed(slot) || rows.word(TABLE.selfSlot) === slot + 1) return 0;
    const incarnation = rows.u32[(rows.at(slot) + ROW.incarnation) >>> 2] as number;
    const began = rows.begin();
    // Do not rebroadcast: the member itself sends its flags to every peer that it contacts.
    const changed = this.#updateExt(slot, ext >>> 0, incarnation, NO_RECORD, 0);
    rows.end(began);
    return changed ? 1 : 0;
  }

  /**
   * Encodes entry `index` of the table's change list as a gossip message, and returns its length. Returns 0 when the
   * message might exceed `capacity`, or when it is an accusation whose original record is no longer in `codec`.
   */
  encodeUpdate(codec: PacketCodec, index: number, out: Uint8Array, at: number, capacity: number): number {
    return encodeChange(this.#rows, this, codec, index, out, at, capacity);
  }

  encodeState(out: Uint8Array, at: number, first = 0, count = this.capacity): number {
    const rows = this.#rows;
    const last = Math.min(first + count, rows.word(TABLE.rowTop), this.capacity);
    let end = at;
    for (let slot = first; slot < last; slot++) {
      if (rows.isUsed(slot)) end += nodeStateSize(rows, this.names, this.profiles, slot);
    }
    if (end > out.length) return -end;
    let to = at;
    for (let slot = first; slot < last; slot++) {
      if (rows.isUsed(slot)) to = writeNodeState(rows, this.names, this.profiles, slot, out, to);
    }
    return to;
  }

  copyRows(type: number, slots: Int32Array, out: Int32Array, at: number): number {
    const arenas = [this.arena, this.names.arena, this.profiles.arena] as const;
    if (!this.#copier?.reads(...arenas)) this.#copier = new RowCopier(...arenas);
    const end = at + this.#copier.wordsOf(slots);
    return end > out.length ? -end : this.#copier.copy(type, slots, out, at);
  }

  /**
   * Applies one record. Returns NEED.none when it is done. Otherwise it returns the resource that has run out, and
   * changes nothing.
   */
  #apply(nowMs: number, codec: PacketCodec, index: number, flags: number): number {
    const rows = this.#rows;
    const u8 = codec.u8;
    const at = codec.recordsOffset + index * RECORD.stride;
    if (((u8[at + RECORD.flags] as number) & RECORD_FLAG.refused) !== 0) return NEED.none;
    let status = statusOf(u8[at + RECORD.kind] as number, u8[at + RECORD.status] as number);
    if (status < 0) return NEED.none;
    const nameOffset = codec.u32[(at + RECORD.nameOffset) >>> 2] as number;
    const nameLength = codec.u32[(at + RECORD.nameLength) >>> 2] as number;
    if (nameLength === 0 || nameLength > NAME_BYTES_MAX || nameOffset + nameLength > u8.length) return NEED.none;
    // A record causes at most one change, so one free entry in the list of changes is enough.
    if (rows.isOutFull()) return NEED.out;
    const nameId = this.names.lookupAt(u8, nameOffset, nameLength);
    const slot = rows.slotOf(nameId);
    const fromOffset = codec.u32[(at + RECORD.fromOffset) >>> 2] as number;
    const fromLength = codec.u32[(at + RECORD.fromLength) >>> 2] as number;
    const hasAccuser = u8[at + RECORD.kind] === MESSAGE.dead && fromOffset + fromLength <= u8.length;
    if (hasAccuser && fromLength === nameLength && sameBytes(u8, fromOffset, u8, nameOffset, nameLength))
      status = STATUS.left;
    if (rows.isFastMerge) {
      rows.accuser = hasAccuser ? this.names.lookupAt(u8, fromOffset, fromLength) : 0;
      if (!isCommonUpdate(rows, this.profiles, codec, at, status, slot)) return NEED.engine;
    }
    if (status === STATUS.alive) return this.#applyAlive(nowMs, codec, index, slot, flags);
    const evidence = codec.u32[(at + RECORD.ext) >>> 2] as number;
    if (slot >= 0)
      this.#accuseRow(nowMs, slot, status, codec.u32[(at + RECORD.number) >>> 2] as number, index, evidence);
    return NEED.none;
  }

  /**
   * True when the protocol versions in `#draft` are compatible with ours. The check is needed because memberlist
   * refuses every member list that contains an incompatible member.
   */
  #isCompatibleWithUs(): boolean {
    const rows = this.#rows;
    const selfSlot = rows.word(TABLE.selfSlot);
    if (selfSlot === 0) return true;
    return this.#draft.isCompatibleWith(rows.u32[(rows.at(selfSlot - 1) + ROW.profileId) >>> 2] as number);
  }

  /** Applies an alive message (§9.2). The numbers below are the steps of the protocol. */
  #applyAlive(nowMs: number, codec: PacketCodec, index: number, knownSlot: number, mergeFlags: number): number {
    const rows = this.#rows;
    const u8 = codec.u8;
    const u32 = codec.u32;
    const at = codec.recordsOffset + index * RECORD.stride;
    const isBootstrap = (mergeFlags & MERGE_FLAG.bootstrap) !== 0;
    const selfSlot = rows.word(TABLE.selfSlot);
    const isSelf = selfSlot === 0 ? isBootstrap : knownSlot + 1 === selfSlot;
    // 1. After we have left we stay left.
    if (isSelf && rows.word(TABLE.leaving) !== 0) return NEED.none;
    // 2. Ignore impossible versions. (Step 3, the filter, is done by the engine.)
    if ((u8[at + RECORD.vsnLength] as number) >= 3) {
      const min = u8[at + RECORD.vsn] as number;
      const max = u8[at + RECORD.vsn + 1] as number;
      if (min === 0 || max === 0 || min > max) return NEED.none;
    }
    const ipOffset = u32[(at + RECORD.ipOffset) >>> 2] as number;
    const ipLength = u32[(at + RECORD.ipLength) >>> 2] as number;
    const dataOffset = u32[(at + RECORD.dataOffset) >>> 2] as number;
    const dataLength = u32[(at + RECORD.dataLength) >>> 2] as number;
    if ((ipLength !== 4 && ipLength !== 16) || ipOffset + ipLength > u8.length) return NEED.none;
    if (dataLength > META_BYTES_MAX || dataOffset + dataLength > u8.length) return NEED.none;
    const received = u32[(at + RECORD.number) >>> 2] as number;
    const ext = u32[(at + RECORD.ext) >>> 2] as number;
    const isCreated = knownSlot < 0;
    // Fast path for a record that we already know, which is nearly every record of a push/pull. The steps below would
    // give the same result.
    if (!isCreated && !isSelf) {
      const known = rows.at(knownSlot) >>> 2;
      const profileId = rows.u32[known + (ROW.profileId >>> 2)] as number;
      const isOld = isStaleUpdate(rows.u32[known + (ROW.incarnation >>> 2)] as number, received);
      if (isOld && isRecordAt(codec, at, rows.word(TABLE.defaultPort), this.profiles, profileId))
        return this.#addDetails(knownSlot, codec, at, index);
    }
    this.#draft.compose(codec, at, rows.word(TABLE.defaultPort));

    // 4. An unknown name.
    let slot = knownSlot;
    if (isCreated) {
      if (!isSelf && !this.#isCompatibleWithUs()) return NEED.none;
      const need = this.#createRow(codec, at);
      if (need < 0) return -need;
      slot = need;
    }
    const row = rows.at(slot);
    const word = row >>> 2;
    const profileWord = word + (ROW.profileId >>> 2);
    const status = rows.u8[row + ROW.status] as number;
    const knownIncarnation = rows.u32[word + (ROW.incarnation >>> 2)] as number;
    let updateFlags = (isSelf ? UPDATE_FLAG.self : 0) | (isBootstrap ? UPDATE_FLAG.bootstrap : 0);
    let changeFlags: number = isCreated ? CHANGE_FLAG.created : 0;

    // 5. A new address.
    if (!isCreated && !this.#draft.isSameAddress(rows.u32[profileWord] as number)) {
      if (!this.#mayMove(nowMs, row)) {
        rows.listChange(CHANGE_KIND.conflict, slot, status, knownIncarnation, index, 0);
        return NEED.none;
      }
      // Only a memberlist member (ext === 0) may change its address without raising its incarnation. A hearsay process
      // at a new address must use a higher incarnation than the previous process. Otherwise a late accusation of the
      // old process would apply to the new one.
      if (ext === 0) updateFlags |= UPDATE_FLAG.addressUpdate;
    }

    // Steps 6, 7 and 9. Cap how far one message can raise the incarnation, unless the member is new or this is our own
    // first announcement (`isBootstrap`).
    const incarnation = isCreated || isBootstrap ? received : countedIncarnation(knownIncarnation, received);
    const isLeap = incarnation !== received;
    if (isLeap && this.#isLeapTooSoon(nowMs)) return NEED.none;
    const precedence = supersedes(status, knownIncarnation, STATUS.alive, incarnation, updateFlags);
    // A new row starts as dead. If the record is not accepted, the row stays dead, but the table has still changed.
    if (isCreated && precedence !== PRECEDENCE.accept) rows.markChanged();
    if (
      precedence === PRECEDENCE.refute ||
      (precedence === PRECEDENCE.refuteIfDifferent && this.#isOfEarlierBoot(row, codec, at))
    ) {
      if (isLeap) this.#noteLeap(nowMs);
      this.#refute(slot, incarnation, index);
      return NEED.none;
    }
    if (precedence !== PRECEDENCE.accept) return NEED.none;

    const isBack = status === STATUS.dead || status === STATUS.left;
    if (!isCreated) {
      const knownProfile = rows.u32[profileWord] as number;
      if (!isSelf && this.#draft.hasVersions && !this.#isCompatibleWithUs()) return NEED.none;
      this.#draft.keepVersions(knownProfile);
      if (!isBack) this.#draft.keepDetails(knownProfile, ext !== 0);
      if (areDifferentBoots(knownStart(this.profiles, knownProfile), this.#draft.startMs))
        changeFlags |= CHANGE_FLAG.restarted;
      if (!this.#draft.isSameMeta(knownProfile)) changeFlags |= CHANGE_FLAG.metaChanged;
      if (!this.#draft.isSameOffers(knownProfile)) changeFlags |= CHANGE_FLAG.offersChanged;
      const need = this.#setProfile(profileWord);
      if (need !== NEED.none) return need;
    }
    // 8. From here on the record is applied.
    if (isLeap) this.#noteLeap(nowMs);
    if ((changeFlags & CHANGE_FLAG.restarted) !== 0) rows.nextGeneration(slot);
    changeFlags |= rows.endSuspicion(slot);
    rows.u8[row + ROW.flags] = (rows.u8[row + ROW.flags] as number) & ~ROW_FLAG.disputed;
    rows.tally(slot, -1);
    rows.u32[word + (ROW.incarnation >>> 2)] = incarnation;
    if (isSelf) {
      rows.u8[row + ROW.flags] = (rows.u8[row + ROW.flags] as number) | ROW_FLAG.self;
      rows.setWord(TABLE.selfSlot, slot + 1);
      rows.setWord(TABLE.incarnation, incarnation);
    } else {
      const extWord = word + (ROW.ext >>> 2);
      const knownExt = rows.u32[extWord] as number;
      if (isBack || extSupersedes(knownExt, knownIncarnation, ext, incarnation)) {
        rows.u32[extWord] = ext;
        if (((ext ^ knownExt) & EXT.stalled) !== 0) changeFlags |= CHANGE_FLAG.stallChanged;
      }
    }
    if (status !== STATUS.alive) rows.setStatus(slot, STATUS.alive);
    rows.tally(slot, 1);
    rows.listChange(CHANGE_KIND.alive, slot, status, incarnation, index, changeFlags | CHANGE_FLAG.rebroadcast);
    return NEED.none;
  }

  /**
   * True when an alive message about us, at our own incarnation, differs from what we announce. Such a message comes
   * from an earlier process with our name.
   */
  #isOfEarlierBoot(row: number, codec: PacketCodec, at: number): boolean {
    const { u32 } = this.#rows;
    const ownExt = u32[(row + ROW.ext) >>> 2] as number;
    const profileId = u32[(row + ROW.profileId) >>> 2] as number;
    return (
      !this.#draft.isSameContent(profileId) ||
      areDifferentBoots(knownStart(this.profiles, profileId), this.#draft.startMs) ||
      extContradicts(ownExt, codec.u32[(at + RECORD.ext) >>> 2] as number) ||
      layersContradict(ownExt, layersOf(this.profiles, profileId), codec.u32[(at + RECORD.layers) >>> 2] as number)
    );
  }

  /**
   * Merges details from an alive message whose incarnation is not newer than the known one. Returns NEED.none, or the
   * resource that has run out.
   *
   * Newer capability flags are applied and gossiped. The layers, the start time and the offers are filled in if we lack
   * them, but are not gossiped on their own. We lack them if we heard of the member through a node that does not forward them.
   */
  #addDetails(slot: number, codec: PacketCodec, at: number, record: number): number {
    const rows = this.#rows;
    const row = rows.at(slot);
    const profileWord = (row + ROW.profileId) >>> 2;
    const profileId = rows.u32[profileWord] as number;
    const status = rows.u8[row + ROW.status] as number;
    const known = rows.u32[(row + ROW.incarnation) >>> 2] as number;
    const incarnation = codec.u32[(at + RECORD.number) >>> 2] as number;
    const ext = codec.u32[(at + RECORD.ext) >>> 2] as number;
    const layers = layersIn(codec, at);
    const startMs = startIn(codec, at);
    const knownLayers = layersOf(this.profiles, profileId);
    const knownMs = knownStart(this.profiles, profileId);
    if (incarnation === known && (!hasMeta(codec, at, this.profiles, profileId) || areDifferentBoots(knownMs, startMs)))
      rows.u8[row + ROW.flags] = (rows.u8[row + ROW.flags] as number) | ROW_FLAG.disputed;
    const isNewer = layers !== 0 && incarnation === known && status <= STATUS.suspect;
    const bringsStart = (knownLayers & START_BIT) !== 0 && knownMs === 0 && startMs !== 0;
    const bringsOffers =
      startMs === knownMs && startFieldIn(codec, at) > START_BYTES && !hasOffers(this.profiles, profileId);
    const bringsDetails = isNewer && (knownLayers === 0 || bringsStart || bringsOffers);
    if (bringsDetails) {
      this.#draft.composeFrom(profileId, codec, at);
      const need = this.#setProfile(profileWord);
      if (need !== NEED.none) return need;
    }
    const isExtNew = this.#updateExt(slot, ext, incarnation, record, CHANGE_FLAG.rebroadcast);
    if (bringsDetails && !isExtNew) rows.listChange(CHANGE_KIND.ext, slot, status, known, record, 0);
    return NEED.none;
  }

  /**
   * Interns the profile in `#draft`, and stores its id in the row's word `profileWord`. Returns NEED.none. If a
   * resource has run out, it returns that resource and changes nothing.
   */
  #setProfile(profileWord: number): number {
    const { u32 } = this.#rows;
    const known = u32[profileWord] as number;
    if (this.#draft.isSame(known)) return NEED.none;
    const profileId = this.#draft.intern();
    if (profileId === 0) return NEED.profiles;
    if (profileId === CROWDED) return NEED.refusal;
    u32[profileWord] = profileId;
    this.profiles.release(known);
    return NEED.none;
  }

  /**
   * Makes a row for an unknown name and returns its slot. On failure it returns a negated NEED code, and nothing has
   * changed but the order of the interners' free ids.
   */
  #createRow(codec: PacketCodec, at: number): number {
    if (!this.#rows.hasRow()) return -NEED.rows;
    const profileId = this.#draft.intern();
    if (profileId === 0) return -NEED.profiles;
    if (profileId === CROWDED) return -NEED.refusal;
    const nameOffset = codec.u32[(at + RECORD.nameOffset) >>> 2] as number;
    const nameLength = codec.u32[(at + RECORD.nameLength) >>> 2] as number;
    const nameId = this.names.internAt(codec.u8, nameOffset, nameLength);
    // Fail if the interner is full, or if the id does not fit into this table's index from name id to slot. The latter
    // happens when the interner is shared, and another table has made it grow.
    if (nameId === 0 || nameId >= this.#rows.sections.nameCapacity) {
      this.names.release(nameId);
      this.profiles.release(profileId);
      return nameId === CROWDED ? -NEED.refusal : -NEED.names;
    }
    return this.#rows.create(nameId, profileId, ringPosition(codec.u8, nameOffset, nameOffset + nameLength));
  }

  /** Applies suspect, dead or left to a known member (§9.3, §9.4). */
  #accuseRow(nowMs: number, slot: number, newStatus: number, received: number, record: number, evidence: number): void {
    const rows = this.#rows;
    const row = rows.at(slot);
    const incarnationWord = (row + ROW.incarnation) >>> 2;
    const incarnation = countedIncarnation(rows.u32[incarnationWord] as number, received);
    const isLeap = incarnation !== received;
    if (isLeap && this.#isLeapTooSoon(nowMs)) return;
    const status = rows.u8[row + ROW.status] as number;
    const isSuspicion = ((rows.u8[row + ROW.flags] as number) & ROW_FLAG.suspicion) !== 0;
    const updateFlags =
      (rows.word(TABLE.selfSlot) === slot + 1 ? UPDATE_FLAG.self : 0) |
      (isSuspicion ? UPDATE_FLAG.suspicion : 0) |
      (rows.u32[(row + ROW.ext) >>> 2] !== 0 ? UPDATE_FLAG.extended : 0) |
      (rows.word(TABLE.leaving) !== 0 ? UPDATE_FLAG.leaving : 0);
    const precedence = supersedes(status, rows.u32[incarnationWord] as number, newStatus, incarnation, updateFlags);
    if (isLeap && precedence !== PRECEDENCE.ignore) this.#noteLeap(nowMs);
    switch (precedence) {
      case PRECEDENCE.confirm:
        rows.listChange(CHANGE_KIND.confirm, slot, status, incarnation, record, 0);
        break;
      case PRECEDENCE.refute:
        this.#refute(slot, incarnation, record);
        break;
      case PRECEDENCE.accept: {
        const isSuspect = newStatus === STATUS.suspect;
        const ended = isSuspect ? 0 : rows.endSuspicion(slot);
        rows.tally(slot, -1);
        rows.u32[incarnationWord] = incarnation;
        if (isSuspect) rows.u8[row + ROW.flags] = (rows.u8[row + ROW.flags] as number) | ROW_FLAG.suspicion;
        rows.setStatus(slot, newStatus);
        rows.tally(slot, 1);
        if (newStatus === STATUS.dead)
          rows.u8[row + ROW.flags] = (rows.u8[row + ROW.flags] as number) | (evidence & ROW_FLAG.evidence);
        const kind = isSuspect ? CHANGE_KIND.suspect : CHANGE_KIND.dead;
        rows.listChange(kind, slot, status, incarnation, record, CHANGE_FLAG.rebroadcast | ended);
        break;
      }
      default:
    }
  }

  /** True when another large jump of an incarnation (a leap, see precedence.ts) was accepted a moment ago. */
  #isLeapTooSoon(nowMs: number): boolean {
    return nowMs < (this.#rows.f64[TABLE.leapMs >>> 3] as number);
  }

  #noteLeap(nowMs: number): void {
    this.#rows.f64[TABLE.leapMs >>> 3] = nowMs + LEAP_PAUSE_MS;
  }

  /** Refutes an accusation: raises our incarnation above it (§9.5). */
  #refute(slot: number, accused: number, record: number): void {
    const rows = this.#rows;
    const row = rows.at(slot);
    const incarnation = refutingIncarnation(rows.word(TABLE.incarnation), accused);
    rows.setWord(TABLE.incarnation, incarnation);
    rows.tally(slot, -1);
    rows.u32[(row + ROW.incarnation) >>> 2] = incarnation;
    rows.tally(slot, 1);
    rows.listChange(
      CHANGE_KIND.refute,
      slot,
      rows.u8[row + ROW.status] as number,
      incarnation,
      record,
      CHANGE_FLAG.rebroadcast,
    );
  }

  /** Accepts newer capability flags of a member that is not dead. Returns true when a change was listed. */
  #updateExt(slot: number, ext: number, incarnation: number, record: number, flags: number): boolean {
    const rows = this.#rows;
    const row = rows.at(slot);
    const status = rows.u8[row + ROW.status] as number;
    const extWord = (row + ROW.ext) >>> 2;
    const known = rows.u32[extWord] as number;
    const knownIncarnation = rows.u32[(row + ROW.incarnation) >>> 2] as number;
    if (status > STATUS.suspect || rows.isOutFull()) return false;
    if (!extSupersedes(known, knownIncarnation, ext, incarnation)) return false;
    rows.tally(slot, -1);
    rows.u32[extWord] = ext;
    rows.tally(slot, 1);
    const stall = ((ext ^ known) & EXT.stalled) !== 0 ? CHANGE_FLAG.stallChanged : 0;
    // Do not gossip a change that affects only the pause level (how long the member's process occasionally pauses).
    // Under overload all members announce pauses. Only their ring neighbours need the level, and they get it from
    // heartbeats.
    //
    // A member without EXT.fast never announces a level, so a level in its flags must be forged. We do gossip that one,
    // so that the member learns of it and can refute it.
    const changed = (ext ^ known) & ((1 << EXT.sequenceShift) - 1);
    const isOnlyPause = (ext & EXT.fast) !== 0 && changed !== 0 && (changed & ((1 << EXT.pauseShift) - 1)) === 0;
    rows.listChange(CHANGE_KIND.ext, slot, status, knownIncarnation, record, isOnlyPause ? 0 : flags | stall);
    return true;
  }

  /**
   * True when the member may return with another address: a dead member after deadReclaimMs, one that left at
   * any time (§9.2 step 5).
   */
  #mayMove(nowMs: number, row: number): boolean {
    const rows = this.#rows;
    const status = rows.u8[row + ROW.status] as number;
    if (status === STATUS.left) return true;
    const reclaimMs = rows.f64[TABLE.deadReclaimMs >>> 3] as number;
    return (
      status === STATUS.dead &&
      reclaimMs > 0 &&
      isOlder(rows.f64[(row + ROW.statusSinceMs) >>> 3] as number, nowMs, reclaimMs)
    );
  }
}

/** The status that a record claims for its member, as STATUS; -1 for records that claim nothing. */
function statusOf(kind: number, status: number): number {
  switch (kind) {
    case MESSAGE.alive:
      return STATUS.alive;
    case MESSAGE.suspect:
      return STATUS.suspect;
    case MESSAGE.dead:
      return STATUS.dead;
    case MESSAGE.pushPull:
      // If a push/pull state lists the member as dead, we only suspect it, so that it gets a chance to refute (§7.6).
      return status === STATUS.dead ? STATUS.suspect : status <= STATUS.left ? status : -1;
    default:
      return -1;
  }
}
