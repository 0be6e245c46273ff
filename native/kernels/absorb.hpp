// Which datagrams the member table merges without the engine. The specification is src/kernels/js/absorb.ts.
#pragma once

#include <cstdint>
#include <span>

#include "interner.hpp"
#include "layout.hpp"
#include "member_rows.hpp"
#include "profile_draft.hpp"
#include "record_view.hpp"

namespace hearsay::kernels {

/// Empty when the range is not inside the codec's arena.
inline std::span<const uint8_t> bytes_or_none(const RecordView& view, uint32_t offset, uint32_t length) {
  return view.is_inside(offset, length) ? view.bytes(offset, length) : std::span<const uint8_t>{};
}

inline bool is_usual_datagram(const MemberRows& rows, Interner& names, Interner& profiles, const RecordView& view,
                              uint32_t first, uint32_t count, std::span<const uint8_t> ip, uint32_t port) {
  using namespace layout;
  if (rows.word(table::absorbs) == 0 || count == 0 || uint64_t{rows.word(table::unread)} + count > journal::entries)
    return false;
  for (uint32_t i = first; i < first + count; i++) {
    const Record record = view.record(i);
    if (record.kind == message::alive) continue;
    if (record.kind != message::dead) return false;
    if ((record.ext & evidence::confirmed) == 0 &&
        !same_bytes(bytes_or_none(view, record.from_offset, record.from_length),
                    bytes_or_none(view, record.name_offset, record.name_length))) {
      return false;
    }
  }
  const auto is_sender = [&](uint32_t slot) {
    return rows.is_used(slot) && rows.row(slot).status <= status::suspect &&
           Profile(profiles.bytes(rows.row(slot).profile_id)).is_at(port, ip);
  };
  if (is_sender(rows.word(table::leader) - 1)) return true;
  const Record head = view.record(first);
  const auto origin = head.kind == message::dead ? bytes_or_none(view, head.from_offset, head.from_length)
                                                 : bytes_or_none(view, head.name_offset, head.name_length);
  return is_sender(rows.slot_of(names.lookup(origin.data(), origin.size())));
}

inline bool is_usual_update(const MemberRows& rows, Interner& profiles, const RecordView& view, const Record& record,
                            uint32_t claim, uint32_t slot) {
  using namespace layout;
  if (slot == MemberRows::kNone) return true;
  const Row& row = rows.row(slot);
  for (const uint32_t watched : {table::selfSlot, table::successor, table::predecessor, table::leader})
    if (rows.word(watched) == slot + 1) return false;
  if (row.status == status::suspect || claim == status::suspect) return false;
  if (claim == status::alive) {
    return (row.status != status::alive || record.number != row.incarnation) &&
           Profile(profiles.bytes(row.profile_id))
               .is_at(record.port, bytes_or_none(view, record.ip_offset, record.ip_length));
  }
  if (row.status != status::alive) return claim == row.status && record.number <= row.incarnation;
  return (row.ext & ext::fast) != 0 && rows.accuser != 0;
}

}  // namespace hearsay::kernels
