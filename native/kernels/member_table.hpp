// The members that one node knows, and the state machine of protocol §9 (MemberTable in
// src/core/kernels/contract.ts). The specification is src/core/kernels/js/member-table.ts: the same calls leave the
// same bytes.
//
// The codec's arena is only read. Other code of the process can write there, so offsets and lengths in its
// records are checked here again.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "fast_merge.hpp"
#include "interner.hpp"
#include "layout.hpp"
#include "member_rows.hpp"
#include "node_state.hpp"
#include "precedence.hpp"
#include "prng.hpp"
#include "profile_draft.hpp"
#include "record_view.hpp"
#include "state_hash.hpp"

namespace hearsay::kernels {

class MemberTable {
 public:
  /// The interners must live longer than the table.
  bool attach(uint8_t* base, std::size_t length, Interner* names, Interner* profiles) {
    if (!rows_.attach(base, length)) return false;
    names_ = names;
    profiles_ = profiles;
    return true;
  }

  /// For kernels that read the table.
  const MemberRows& rows() const { return rows_; }
  Interner& names() const { return *names_; }
  Interner& profiles() const { return *profiles_; }

  /// Applies records [first, first + count) and returns how many it has processed. The caller has checked the range
  /// against view.capacity().
  uint32_t merge(double now_ms, const RecordView& view, uint32_t first, uint32_t count, uint32_t flags) {
    const bool began = rows_.begin();
    rows_.now_ms = now_ms;
    rows_.is_fast_merge = (flags & layout::merge_flag::fastPath) != 0;
    rows_.word(layout::table::outCount) = 0;
    rows_.word(layout::table::need) = layout::need::none;
    uint32_t used = 0;
    Interner::Found found[kAhead];
    for (; used < count; used++) {
      if (used % kAhead == 0) look_ahead(view, first + used, std::min(count - used, kAhead), found);
      const uint32_t need = apply(now_ms, view, first + used, flags, found[used % kAhead]);
      if (need != layout::need::none) {
        rows_.word(layout::table::need) = need;
        break;
      }
    }
    rows_.is_fast_merge = false;
    rows_.end(began);
    return used;
  }

  /// Merges the records of a datagram on the fast path, and stops at the first record that needs a decision by the
  /// engine. `ip` and `port` are the sender's. Returns true when all records were merged.
  bool absorb(double now_ms, const RecordView& view, uint32_t first, uint32_t count, std::span<const uint8_t> ip,
              uint32_t port) {
    return is_common_datagram(rows_, *names_, *profiles_, view, first, count, ip, port) &&
           merge(now_ms, view, first, count, layout::merge_flag::fastPath) == count;
  }

  uint32_t accuse(double now_ms, uint32_t slot, uint32_t kind, uint32_t incarnation, uint32_t evidence) {
    using namespace layout;
    if (!rows_.is_used(slot) || (kind != message::suspect && kind != message::dead)) return 0;
    const bool began = rows_.begin();
    rows_.now_ms = now_ms;
    rows_.word(table::outCount) = 0;
    // If we declare ourselves dead, the dead message names us both as its sender ("From") and as its subject ("Node").
    // The protocol reads such a message as a leave (§9.4).
    const uint32_t claimed = rows_.is_self(slot) ? status::left : status::dead;
    accuse_row(now_ms, slot, kind == message::suspect ? status::suspect : claimed, incarnation, kNoRecord, evidence);
    rows_.end(began);
    return rows_.word(table::outCount);
  }

  /// Slot of a name, or -1.
  int32_t find(std::span<const uint8_t> name) const {
    const uint32_t slot = rows_.slot_of(names_->lookup(name.data(), name.size()));
    return slot == MemberRows::kNone ? -1 : static_cast<int32_t>(slot);
  }

  int32_t next_probe(double now_ms, double reap_after_ms) {
    using namespace layout;
    rows_.word(table::outCount) = 0;
    for (uint32_t steps = 0; steps < rows_.live(); steps++) {
      uint32_t& index = rows_.word(table::probeIndex);
      if (index >= rows_.live()) {
        const bool began = rows_.begin();
        reap(now_ms, reap_after_ms);
        rows_.shuffle();
        index = 0;
        rows_.end(began);
        continue;
      }
      const uint32_t slot = rows_.slot_at(index++);
      if (!rows_.is_self(slot) && rows_.row(slot).status <= status::suspect) return static_cast<int32_t>(slot);
    }
    return -1;
  }

  void set_own_ext(uint32_t ext, double now_ms = 0) {
    const uint32_t slot = rows_.word(layout::table::selfSlot) - 1;
    if (!rows_.is_used(slot) || rows_.row(slot).ext == ext) return;
    const bool began = rows_.begin();
    rows_.tally(rows_.row(slot), kMinus);
    rows_.row(slot).ext = ext;
    rows_.tally(rows_.row(slot), kPlus);
    rows_.mark_changed();
    rows_.now_ms = now_ms;
    rows_.note(layout::change_kind::ext, slot, rows_.row(slot).status, layout::change_flag::self);
    rows_.end(began);
  }

  uint32_t note_ext(uint32_t slot, uint32_t ext, double now_ms = 0) {
    rows_.now_ms = now_ms;
    rows_.word(layout::table::outCount) = 0;
    if (!rows_.is_used(slot) || rows_.is_self(slot)) return 0;
    const bool began = rows_.begin();
    // The last argument, 0, means no rebroadcast: the member itself sends its flags to every peer that it contacts.
    const bool changed = update_ext(slot, ext, rows_.row(slot).incarnation, layout::kNoRecord, 0);
    rows_.end(began);
    return changed ? 1 : 0;
  }

  /// Encodes the gossip message for an entry of the change list, and returns its length. Returns 0 when `capacity` may
  /// be too small. Also returns 0 for a suspect or dead message whose original record is not in `records`.
  uint32_t encode_update(const RecordView& records, const Change& change, uint8_t* out, uint32_t capacity) const {
    using namespace layout;
    constexpr uint32_t kFixedBytes = 128;
    const std::span<const uint8_t> name = names_->bytes(change.name_id);
    ByteSink sink(out);
    NodeStateWriter<ByteSink> writer(sink);
    if (change.kind == change_kind::alive || change.kind == change_kind::ext) {
      const Row& row = rows_.row(change.slot);
      const std::span<const uint8_t> profile = profiles_->bytes(row.profile_id);
      if (kFixedBytes + name.size() + profile.size() > capacity) return 0;
      writer.write_alive(row, change.incarnation, name, Profile(profile));
    } else {
      if (change.record >= records.capacity()) return 0;
      const Record record = records.record(change.record);
      if (!records.is_inside(record.from_offset, record.from_length)) return 0;
      if (kFixedBytes + name.size() + uint64_t{record.from_length} > capacity) return 0;
      const uint32_t type = change.kind == change_kind::dead ? message::dead : message::suspect;
      writer.write_accusation(type, records.bytes(record.from_offset, record.from_length),
                              record.ext & row_flag::evidence, change.incarnation, name);
    }
    return static_cast<uint32_t>(sink.end() - out);
  }

  /// Bytes that encode_state() will write.
  uint64_t state_size(uint32_t first, uint32_t count) const {
    SizeSink sink;
    write_state(sink, first, count);
    return sink.size();
  }

  /// Encodes the members in `count` slots from `first` on as push/pull node states. This writes state_size() bytes.
  void encode_state(uint8_t* out, uint32_t first, uint32_t count) const {
    ByteSink sink(out);
    write_state(sink, first, count);
  }

 private:
  static constexpr uint32_t kNothing = 255;
  /// The number of records whose names look_ahead() looks up together, before any of them is applied.
  static constexpr uint32_t kAhead = 32;
  static constexpr uint32_t kPlus = 1;
  static constexpr uint32_t kMinus = 0xffffffffu;

  /// Looks up the names of several records, and prefetches their rows and profiles together. In a process with
  /// thousands of tables none of this memory is in the CPU cache, and one cache miss after another would take longer
  /// than the merge itself. So each loop prefetches what the next loop reads.
  void look_ahead(const RecordView& view, uint32_t first, uint32_t count, Interner::Found* found) {
    std::span<const uint8_t> names[kAhead];
    for (uint32_t i = 0; i < count; i++) {
      const Record record = view.record(first + i);
      if (claim_of(record) != kNothing && has_name(view, record)) {
        names[i] = view.bytes(record.name_offset, record.name_length);
      }
      found[i] = {names_->hash_of(names[i]), 0};
      names_->fetch_bucket(found[i].hash);
      rows_.fetch_journal(i);
    }
    for (uint32_t i = 0; i < count; i++) {
      found[i].id = names_->first_id(found[i].hash);
      names_->fetch_entry(found[i].id);
      rows_.fetch_slot_of(found[i].id);
    }
    for (uint32_t i = 0; i < count; i++) {
      names_->fetch_bytes(found[i].id);
      rows_.fetch_row_of(found[i].id);
    }
    for (uint32_t i = 0; i < count; i++) found[i] = names_->find(names[i], found[i].hash);
    fetch_profiles(view, first, count, found);
  }

  void fetch_profiles(const RecordView& view, uint32_t first, uint32_t count, const Interner::Found* found) {
    uint32_t ids[kAhead];
    uint32_t known = 0;
    uint32_t hashes[kAhead];
    uint32_t unknown = 0;
    for (uint32_t i = 0; i < count; i++) {
      const Record record = view.record(first + i);
      if (!has_profile(view, record)) continue;
      const uint32_t slot = rows_.slot_of(found[i].id);
      if (slot != MemberRows::kNone) {
        ids[known] = rows_.row(slot).profile_id;
        profiles_->fetch_entry(ids[known++]);
      } else {
        compose(view, record);
        hashes[unknown] = profiles_->hash_of(draft_.bytes());
        profiles_->fetch_bucket(hashes[unknown++]);
      }
    }
    for (uint32_t i = 0; i < known; i++) profiles_->fetch_bytes(ids[i]);
    for (uint32_t i = 0; i < unknown; i++) profiles_->fetch_entry(profiles_->first_id(hashes[i]));
  }

  static bool has_name(const RecordView& view, const Record& record) {
    return record.name_length != 0 && record.name_length <= layout::kNameBytesMax &&
           view.is_inside(record.name_offset, record.name_length);
  }

  static bool has_profile(const RecordView& view, const Record& record) {
    return (record.ip_length == 4 || record.ip_length == 16) && view.is_inside(record.ip_offset, record.ip_length) &&
           record.data_length <= layout::kMetaBytesMax && view.is_inside(record.data_offset, record.data_length);
  }

  uint32_t port_of(const Record& record) const {
    return record.port != 0 ? record.port : rows_.word(layout::table::defaultPort);
  }

  /// Returns the record's `layers` field, which is valid only if the record also has capability flags (`ext`). A record
  /// without flags was written or relayed by a member that does not support layers.
  static uint32_t layers_in(const Record& record) { return record.ext != 0 ? record.layers : 0; }

  /// Returns the record's start field, which is empty when the record has no valid one.
  static std::span<const uint8_t> start_in(const RecordView& view, const Record& record) {
    if ((layers_in(record) & layout::kStartBit) == 0 || !view.is_inside(record.from_offset, record.from_length))
      return {};
    const auto field = view.bytes(record.from_offset, record.from_length);
    return is_start_field(field, record.name_length) ? field : std::span<const uint8_t>{};
  }

  /// Builds the member's profile in draft_ from a record. has_profile() must be true for the record.
  void compose(const RecordView& view, const Record& record) {
    draft_.compose(layers_in(record), start_in(view, record), record.vsn, record.vsn_length, port_of(record),
                   view.bytes(record.ip_offset, record.ip_length), view.bytes(record.data_offset, record.data_length));
  }

  /// The status that a record reports for its member; kNothing when the record reports no valid status.
  static uint32_t claim_of(const Record& record) {
    using namespace layout;
    switch (record.kind) {
      case message::alive:
        return status::alive;
      case message::suspect:
        return status::suspect;
      case message::dead:
        return status::dead;
      case message::pushPull:
        // If a push/pull state lists the member as dead, we only suspect it, so that it gets a chance to refute (§7.6).
        if (record.status == status::dead) return status::suspect;
        return record.status <= status::left ? record.status : kNothing;
      default:
        return kNothing;
    }
  }

  /// True when an event at `since_ms` (-1 = never) was more than `age_ms` ago.
  static bool is_older(double since_ms, double now_ms, double age_ms) {
    return since_ms < 0 || now_ms - since_ms > age_ms;
  }

  /// Applies one record. `found` is what look_ahead() has found for its name. Returns need::none on success. Otherwise
  /// it changes nothing, and returns a need:: code that says what is missing, such as space in the list of changes.
  uint32_t apply(double now_ms, const RecordView& view, uint32_t index, uint32_t merge_flags, Interner::Found found) {
    using namespace layout;
    const Record record = view.record(index);
    if ((record.flags & record_flag::refused) != 0) return need::none;
    uint32_t claim = claim_of(record);
    if (claim == kNothing) return need::none;
    if (!has_name(view, record)) return need::none;
    // A record causes at most one change, so one free entry in the list of changes is enough.
    if (rows_.is_out_full()) return need::out;
    const auto name = view.bytes(record.name_offset, record.name_length);
    // look_ahead() may have missed the name, if an earlier record of this batch has added it since.
    if (found.id == 0) found = names_->find(name, found.hash);
    const uint32_t slot = rows_.slot_of(found.id);
    const bool has_accuser = record.kind == message::dead && view.is_inside(record.from_offset, record.from_length);
    const auto accuser = has_accuser ? view.bytes(record.from_offset, record.from_length) : decltype(name){};
    if (same_bytes(accuser, name)) claim = status::left;
    if (rows_.is_fast_merge) {
      rows_.accuser = has_accuser ? names_->lookup(accuser.data(), accuser.size()) : 0;
      if (!is_common_update(rows_, *profiles_, view, record, claim, slot)) return need::engine;
    }
    if (claim == status::alive) return apply_alive(now_ms, view, record, index, name, found, slot, merge_flags);
    if (slot != MemberRows::kNone) accuse_row(now_ms, slot, claim, record.number, index, record.ext);
    return need::none;
  }

  /// True when the profile in draft_ has protocol versions that are compatible with ours. This matters because
  /// memberlist refuses a whole member list if one member in it is incompatible.
  bool is_compatible_with_us() const {
    const uint32_t self_slot = rows_.word(layout::table::selfSlot);
    return self_slot == 0 || draft_.is_compatible_with(Profile(profiles_->bytes(rows_.row(self_slot - 1).profile_id)));
  }

  /// Applies an alive message (§9.2). The numbers below are the steps of the protocol.
  uint32_t apply_alive(double now_ms, const RecordView& view, const Record& record, uint32_t index,
                       std::span<const uint8_t> name, Interner::Found found, uint32_t slot, uint32_t merge_flags) {
    using namespace layout;
    const bool is_bootstrap = (merge_flags & merge_flag::bootstrap) != 0;
    const bool is_created = slot == MemberRows::kNone;
    const bool is_self = rows_.word(table::selfSlot) == 0 ? is_bootstrap : (!is_created && rows_.is_self(slot));
    // 1. After we have left we stay left.
    if (is_self && rows_.word(table::leaving) != 0) return need::none;
    // 2. Ignore a record with invalid protocol versions. (The engine does step 3, the filter.)
    if (record.vsn_length >= 3 && (record.vsn[0] == 0 || record.vsn[1] == 0 || record.vsn[0] > record.vsn[1])) {
      return need::none;
    }
    if (!has_profile(view, record)) return need::none;
    const auto ip = view.bytes(record.ip_offset, record.ip_length);
    // Shortcut for a known member at the same address and with no higher incarnation, like nearly all in a push/pull.
    // The steps below would have the same result.
    if (!is_created && !is_self && record.number <= rows_.row(slot).incarnation &&
        Profile(profiles_->bytes(rows_.row(slot).profile_id)).is_at(port_of(record), ip)) {
      return add_details(slot, view, record, index);
    }
    compose(view, record);

    // 4. If the name is unknown, create a row for it.
    if (is_created) {
      if (!is_self && !is_compatible_with_us()) return need::none;
      const uint32_t missing = create_row(name, found, slot);
      if (missing != need::none) return missing;
    }
    Row& row = rows_.row(slot);
    const uint32_t known_status = row.status;
    const uint32_t known_incarnation = row.incarnation;
    const Profile known(profiles_->bytes(row.profile_id));
    uint32_t update_flags = (is_self ? update_flag::self : 0) | (is_bootstrap ? update_flag::bootstrap : 0);
    uint32_t flags = is_created ? change_flag::created : 0;

    // 5. If the address has changed, report a conflict unless the member may move.
    if (!is_created && !draft_.is_same_address(known)) {
      if (!may_move(now_ms, row)) {
        rows_.list_change(change_kind::conflict, slot, known_status, known_incarnation, index, 0);
        return need::none;
      }
      // Only a member without capability flags (ext == 0) may change its address without a higher incarnation. When a
      // hearsay member restarts at a new address, it must exceed the incarnation of its previous process, so that late
      // accusations against that process do not apply to the new one.
      if (record.ext == 0) update_flags |= update_flag::address_update;
    }

    // Steps 6, 7 and 9. counted_incarnation() limits how far one update may raise an incarnation. That limit applies
    // neither to an unknown member nor to our own bootstrap record.
    const bool is_trusted = is_created || is_bootstrap;
    const uint32_t incarnation = is_trusted ? record.number : counted_incarnation(known_incarnation, record.number);
    const bool is_leap = incarnation != record.number;
    if (is_leap && now_ms < rows_.leap_ms()) return need::none;
    const Precedence precedence = supersedes(known_status, known_incarnation, status::alive, incarnation, update_flags);
    // A new row starts as dead. If the record is not accepted, the row stays dead, but still counts as a change.
    if (is_created && precedence != Precedence::accept) rows_.mark_changed();
    if (precedence == Precedence::refute ||
        (precedence == Precedence::refute_if_different &&
         (!draft_.is_same_content(known) || are_different_boots(known.start_ms(), draft_.start_ms()) ||
          ext_contradicts(row.ext, record.ext) || layers_contradict(row.ext, known.layers(), record.layers)))) {
      if (is_leap) note_leap(now_ms);
      refute(slot, incarnation, index);
      return need::none;
    }
    if (precedence != Precedence::accept) return need::none;

    const bool is_back = known_status == status::dead || known_status == status::left;
    if (!is_created) {
      if (!is_self && draft_.has_versions() && !is_compatible_with_us()) return need::none;
      draft_.keep_versions(known);
      if (!is_back) draft_.keep_details(known, record.ext != 0);
      if (are_different_boots(known.start_ms(), draft_.start_ms())) flags |= change_flag::restarted;
      if (!draft_.is_same_meta(known)) flags |= change_flag::metaChanged;
      if (!draft_.is_same_offers(known)) flags |= change_flag::offersChanged;
      const uint32_t missing = set_profile(row);
      if (missing != need::none) return missing;
    }
    // 8. From here on the record is applied.
    if (is_leap) note_leap(now_ms);
    if ((flags & change_flag::restarted) != 0) row.generation++;
    flags |= rows_.end_suspicion(slot);
    row.flags &= static_cast<uint8_t>(~row_flag::disputed);
    rows_.tally(row, kMinus);
    row.incarnation = incarnation;
    if (is_self) {
      row.flags |= row_flag::self;
      rows_.word(table::selfSlot) = slot + 1;
      rows_.word(table::incarnation) = incarnation;
    } else {
      if (is_back || ext_supersedes(row.ext, known_incarnation, record.ext, incarnation)) {
        if (((record.ext ^ row.ext) & ext::stalled) != 0) flags |= change_flag::stallChanged;
        row.ext = record.ext;
      }
    }
    if (known_status != status::alive) rows_.set_status(slot, status::alive);
    rows_.tally(row, kPlus);
    rows_.list_change(change_kind::alive, slot, known_status, incarnation, index, flags | change_flag::rebroadcast);
    return need::none;
  }

  /// Handles an alive message that has no newer incarnation but may add details. It may have newer capability flags. It
  /// may also have the layers, start time and offers that were lost when an earlier message was relayed. Only a change
  /// of flags is gossiped. Returns need::none, or the need:: code that says why it failed.
  uint32_t add_details(uint32_t slot, const RecordView& view, const Record& record, uint32_t index) {
    using namespace layout;
    Row& row = rows_.row(slot);
    const Profile known(profiles_->bytes(row.profile_id));
    const uint32_t layers = layers_in(record);
    const auto start = start_in(view, record);
    const uint64_t start_ms = read_start(start);
    const uint64_t known_ms = known.start_ms();
    if (record.number == row.incarnation &&
        (!same_bytes(known.meta, view.bytes(record.data_offset, record.data_length)) ||
         are_different_boots(known_ms, start_ms)))
      row.flags |= row_flag::disputed;
    const bool is_newer = layers != 0 && record.number == row.incarnation && row.status <= status::suspect;
    const bool brings_start = (known.layers() & kStartBit) != 0 && known_ms == 0 && start_ms != 0;
    const bool brings_offers = start_ms == known_ms && start.size() > kStartBytes && known.offers().empty();
    const bool brings_details = is_newer && (known.layers() == 0 || brings_start || brings_offers);
    if (brings_details) {
      draft_.compose_from(profiles_->bytes(row.profile_id), layers, start);
      const uint32_t missing = set_profile(row);
      if (missing != need::none) return missing;
    }
    const bool is_ext_new = update_ext(slot, record.ext, record.number, index, change_flag::rebroadcast);
    if (brings_details && !is_ext_new) rows_.list_change(change_kind::ext, slot, row.status, row.incarnation, index, 0);
    return need::none;
  }

  /// Stores draft_ as the row's profile, and returns need::none. On failure it changes nothing, and returns the need::
  /// code that says why.
  uint32_t set_profile(Row& row) {
    using namespace layout;
    const auto bytes = draft_.bytes();
    if (same_bytes(profiles_->bytes(row.profile_id), bytes)) return need::none;
    const uint32_t profile_id = profiles_->intern(bytes.data(), bytes.size());
    if (profile_id == 0) return need::profiles;
    if (profile_id == kCrowded) return need::refusal;
    const uint32_t old = row.profile_id;
    row.profile_id = profile_id;
    profiles_->release(old);
    return need::none;
  }

  /// Creates a row for an unknown name and sets `slot`. On failure it returns the need:: code that says why. A failure
  /// leaves everything as it was, except that the interners may hand out their free ids in a different order.
  uint32_t create_row(std::span<const uint8_t> name, Interner::Found found, uint32_t& slot) {
    using namespace layout;
    if (!rows_.has_row()) return need::rows;
    const uint32_t profile_id = profiles_->intern(draft_.bytes().data(), draft_.bytes().size());
    if (profile_id == 0) return need::profiles;
    if (profile_id == kCrowded) return need::refusal;
    const uint32_t name_id = names_->intern(name, found);
    // The name interner may be shared with other tables, so it can return an id beyond the end of our index by name.
    if (name_id == 0 || name_id >= rows_.name_capacity()) {
      names_->release(name_id);
      profiles_->release(profile_id);
      return name_id == kCrowded ? need::refusal : need::names;
    }
    slot = rows_.create(name_id, profile_id, ring_position(name));
    return slot == MemberRows::kNone ? need::rows : need::none;
  }

  /// Applies suspect, dead or left to a known member (§9.3, §9.4).
  void accuse_row(double now_ms, uint32_t slot, uint32_t claim, uint32_t received, uint32_t record, uint32_t evidence) {
    using namespace layout;
    Row& row = rows_.row(slot);
    const uint32_t incarnation = counted_incarnation(row.incarnation, received);
    const bool is_leap = incarnation != received;
    if (is_leap && now_ms < rows_.leap_ms()) return;
    const uint32_t known_status = row.status;
    const uint32_t update_flags = (rows_.is_self(slot) ? update_flag::self : 0) |
                                  ((row.flags & row_flag::suspicion) != 0 ? update_flag::suspicion : 0) |
                                  (row.ext != 0 ? update_flag::extended : 0) |
                                  (rows_.word(table::leaving) != 0 ? update_flag::leaving : 0);
    const Precedence precedence = supersedes(known_status, row.incarnation, claim, incarnation, update_flags);
    if (is_leap && precedence != Precedence::ignore) note_leap(now_ms);
    switch (precedence) {
      case Precedence::confirm:
        rows_.list_change(change_kind::confirm, slot, known_status, incarnation, record, 0);
        break;
      case Precedence::refute:
        refute(slot, incarnation, record);
        break;
      case Precedence::accept: {
        const bool is_suspect = claim == status::suspect;
        const uint32_t ended = is_suspect ? 0 : rows_.end_suspicion(slot);
        rows_.tally(row, kMinus);
        row.incarnation = incarnation;
        if (is_suspect) row.flags |= row_flag::suspicion;
        rows_.set_status(slot, claim);
        rows_.tally(row, kPlus);
        if (claim == status::dead) row.flags |= static_cast<uint8_t>(evidence & row_flag::evidence);
        rows_.list_change(is_suspect ? change_kind::suspect : change_kind::dead, slot, known_status, incarnation,
                          record, change_flag::rebroadcast | ended);
        break;
      }
      default:
        break;
    }
  }

  void note_leap(double now_ms) { rows_.set_leap_ms(now_ms + layout::kLeapPauseMs); }

  /// Refutes an accusation: raises our incarnation above it (§9.5).
  void refute(uint32_t slot, uint32_t accused, uint32_t record) {
    uint32_t& own = rows_.word(layout::table::incarnation);
    own = refuting_incarnation(own, accused);
    Row& row = rows_.row(slot);
    rows_.tally(row, kMinus);
    row.incarnation = own;
    rows_.tally(row, kPlus);
    rows_.list_change(layout::change_kind::refute, slot, row.status, own, record, layout::change_flag::rebroadcast);
  }

  /// Accepts newer capability flags of a member that is not dead. Returns true when a change was listed.
  bool update_ext(uint32_t slot, uint32_t ext, uint32_t incarnation, uint32_t record, uint32_t flags) {
    using namespace layout;
    Row& row = rows_.row(slot);
    if (row.status > status::suspect || rows_.is_out_full()) return false;
    if (!ext_supersedes(row.ext, row.incarnation, ext, incarnation)) return false;
    const uint32_t changed = (ext ^ row.ext) & ((1U << ext::sequenceShift) - 1);
    if ((changed & ext::stalled) != 0) flags |= change_flag::stallChanged;
    // Do not gossip a change of only the pause level (how long the member's process occasionally pauses, §24.7). Only
    // the ring neighbours that watch the member need it.
    if ((ext & ext::fast) != 0 && changed != 0 && (changed & ((1U << ext::pauseShift) - 1)) == 0) flags = 0;
    rows_.tally(row, kMinus);
    row.ext = ext;
    rows_.tally(row, kPlus);
    rows_.list_change(change_kind::ext, slot, row.status, row.incarnation, record, flags);
    return true;
  }

  /// Removes members that have been dead or left for too long (§14.3). Never removes ourselves, because a
  /// node that left still has to answer.
  void reap(double now_ms, double reap_after_ms) {
    using namespace layout;
    uint32_t position = 0;
    while (position < rows_.live() && !rows_.is_out_full()) {
      const uint32_t slot = rows_.slot_at(position);
      const Row& row = rows_.row(slot);
      if (row.status <= status::suspect || rows_.is_self(slot) ||
          !is_older(row.status_since_ms, now_ms, reap_after_ms)) {
        position++;
        continue;
      }
      rows_.list_change(change_kind::reap, slot, row.status, row.incarnation, kNoRecord, 0);
      names_->release(row.name_id);
      profiles_->release(row.profile_id);
      rows_.remove(position);
    }
  }

  /// True when the member may return with another address: a dead member after deadReclaimMs, one that left
  /// at any time (§9.2 step 5).
  bool may_move(double now_ms, const Row& row) const {
    if (row.status == layout::status::left) return true;
    const double reclaim_ms = rows_.dead_reclaim_ms();
    return row.status == layout::status::dead && reclaim_ms > 0 && is_older(row.status_since_ms, now_ms, reclaim_ms);
  }

  template <typename Sink>
  void write_state(Sink& sink, uint32_t first, uint32_t count) const {
    NodeStateWriter<Sink> writer(sink);
    const uint64_t row_top = std::min(rows_.word(layout::table::rowTop), rows_.capacity());
    const uint64_t last = std::min(uint64_t{first} + count, row_top);
    for (uint64_t slot = first; slot < last; slot++) {
      const Row& row = rows_.row(static_cast<uint32_t>(slot));
      if (row.name_id == 0) continue;
      writer.write(row, names_->bytes(row.name_id), Profile(profiles_->bytes(row.profile_id)));
    }
  }

  MemberRows rows_;
  ProfileDraft draft_;
  Interner* names_ = nullptr;
  Interner* profiles_ = nullptr;
};

}  // namespace hearsay::kernels
