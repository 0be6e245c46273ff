// Writes rows of a member table as compact blocks, and reads blocks as records (Delta in
// src/core/kernels/contract.ts). The specification is src/core/kernels/js/delta.ts with delta-reader.ts: the same calls
// leave the same bytes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "delta_reader.hpp"
#include "hash64.hpp"
#include "interner.hpp"
#include "layout.hpp"
#include "member_table.hpp"

namespace hearsay::kernels {

class Delta {
 public:
  /// Uses an arena of `length` bytes whose header was checked. Returns false, and changes nothing, when its
  /// sections do not fit.
  bool attach(uint8_t* base, std::size_t length) {
    using namespace layout;
    if (length < delta::slotsOffset) return false;
    auto* const words = reinterpret_cast<uint32_t*>(base);
    const uint64_t capacity = words[header::capacity / 4];
    const uint64_t block_bytes = words[delta::blockBytes / 4];
    const uint64_t dictionary = words[delta::dictionaryCapacity / 4];
    if (capacity > kRowsMax || block_bytes > kDeltaBlockBytesMax) return false;
    if (dictionary < 1 || dictionary > kDictionaryMax || (dictionary & (dictionary - 1)) != 0) return false;
    const uint64_t out = delta::slotsOffset + align8(capacity * 4);
    const uint64_t columns = out + align8(block_bytes);
    const uint64_t stride = align8(block_bytes + kDeltaRowBytesMax);
    const uint64_t entries = columns + kDeltaColumns * stride;
    const uint64_t buckets = entries + dictionary * delta_entry::stride;
    if (buckets + 2 * dictionary * 4 > length) return false;
    words_ = words;
    slots_ = words + delta::slotsOffset / 4;
    out_ = base + out;
    for (uint32_t i = 0; i < kDeltaColumns; i++) columns_[i] = base + columns + i * stride;
    dictionary_ = reinterpret_cast<DeltaEntry*>(base + entries);
    buckets_ = reinterpret_cast<uint32_t*>(base + buckets);
    capacity_ = static_cast<uint32_t>(capacity);
    block_bytes_ = static_cast<uint32_t>(block_bytes);
    dictionary_capacity_ = static_cast<uint32_t>(dictionary);
    return true;
  }

  uint32_t capacity() const { return capacity_; }
  uint32_t block_bytes() const { return block_bytes_; }

  /// Encodes rows of `members` as one block of at most `budget` bytes. The rows are given by `count` entries of slots_,
  /// starting at index `first`. Returns how many of these entries it has processed, which is less than `count` if the
  /// block is full. first + count must be at most capacity(), and `budget` at most block_bytes().
  uint32_t encode(const MemberTable& members, uint32_t first, uint32_t count, uint32_t budget) {
    using namespace layout;
    state_ = State{};
    row_count_ = 0;
    previous_name_ = {};
    previous_profile_ = {};
    has_previous_ = false;
    std::memset(buckets_, 0, std::size_t{dictionary_capacity_} * 8);
    const MemberRows& rows = members.rows();
    const uint32_t row_top = std::min(rows.word(table::rowTop), rows.capacity());
    uint32_t used = 0;
    for (; used < count; used++) {
      const uint32_t slot = slots_[first + used];
      if (slot >= row_top || rows.row(slot).name_id == 0) continue;
      const State before = state_;
      put_row(members, rows.row(slot));
      row_count_++;
      if (block_length() > budget) {
        state_ = before;
        row_count_--;
        break;
      }
    }
    finish();
    return used;
  }

  /// Decodes a block from the codec's inbox into the codec's records. The caller has checked the header of the codec's
  /// arena. Returns the number of records, or -REJECT.
  int32_t decode(const CodecView& codec, uint32_t from, uint32_t length) {
    return DeltaReader(codec, dictionary_, dictionary_capacity_).read(from, length);
  }

 private:
  static constexpr uint64_t kRowsMax = 1u << 21;
  static constexpr uint64_t kDictionaryMax = 1u << 16;
  static constexpr uint32_t kChecksumBytes = 4;
  /// Maximum number of buckets that a dictionary lookup probes. A string that is not found within them is written out
  /// in full again. So hash collisions make the block larger, but do not make encoding slow.
  static constexpr uint32_t kProbesMax = 8;

  /// How much of the block has been written. To undo a row, restore a copy of this struct taken before that row.
  struct State {
    uint32_t tops[layout::kDeltaColumns] = {};
    uint32_t dictionary_count = 0;
    uint32_t text_bytes = 0;
  };

  void put_row(const MemberTable& members, const Row& row) {
    using namespace layout;
    put_name(members.names().bytes(row.name_id));
    put_varint(delta_column::numbers, row.incarnation);
    if (row.status != status::alive) {
      put_byte(delta_column::flags, row.status & delta_flag::status);
      return;
    }
    if (row.ext != 0) put_varint(delta_column::numbers, row.ext);
    const Profile profile(members.profiles().bytes(row.profile_id));
    // This happens only in damaged memory: a profile in use has all its fields and an IP of 4 or 16 bytes.
    if (profile.vsn.empty() || (profile.ip.size() != 4 && profile.ip.size() != 16)) {
      put_byte(delta_column::flags, 0);
      return;
    }
    uint32_t flags = (profile.ip.size() == 16 ? delta_flag::ip16 : 0) | (row.ext != 0 ? delta_flag::ext : 0);
    if (row.ext != 0 && words_[delta::version / 4] >= 2 && profile.start_ms() != 0) {
      flags |= delta_flag::start;
      put_start_field(profile.start);
    }
    const Profile known(previous_profile_);
    const bool same_family = has_previous_ && known.ip.size() == profile.ip.size();
    if (same_family && same_bytes(known.ip, profile.ip)) {
      flags |= delta_flag::sameIp;
    } else {
      uint32_t shared = 0;
      while (same_family && profile.ip[shared] == known.ip[shared]) shared++;
      put_byte(delta_column::addresses, shared);
      put_bytes(delta_column::addresses, profile.ip.subspan(shared));
    }
    if (has_previous_ && known.port == profile.port) {
      flags |= delta_flag::samePort;
    } else {
      put_bytes(delta_column::addresses, profile.address.first(2));
    }
    state_.text_bytes += static_cast<uint32_t>(profile.ip.size());
    if (has_previous_ && same_bytes(known.abilities(), profile.abilities())) {
      flags |= delta_flag::sameAbilities;
    } else {
      put_string(profile.abilities());
    }
    if (same_bytes(known.meta, profile.meta)) {
      flags |= delta_flag::sameMeta;
    } else {
      put_string(profile.meta);
    }
    put_byte(delta_column::flags, flags);
    previous_profile_ = members.profiles().bytes(row.profile_id);
    has_previous_ = true;
  }

  void put_start_field(std::span<const uint8_t> field) {
    using namespace layout;
    const auto length = static_cast<uint32_t>(field.size());
    // Only corrupt memory has a longer field.
    if (length > kStartBytes && length <= kNameBytesMax + kOffersTrailerBytes && words_[delta::version / 4] >= 3) {
      put_byte(delta_column::numbers, kOffersMark | (length >> 8));
      put_byte(delta_column::numbers, length);
      put_bytes(delta_column::numbers, field);
    } else {
      put_byte(delta_column::numbers, field[length - kStartBytes] & ~kOffersMark);
      put_bytes(delta_column::numbers, field.last(kStartBytes - 1));
    }
  }

  /// Writes a name with prefix compression: the length of the prefix that it shares with the previous name, the length
  /// of the rest, and the rest itself.
  void put_name(std::span<const uint8_t> name) {
    using namespace layout;
    name = name.first(std::min<std::size_t>(name.size(), kNameBytesMax));
    const std::size_t most = std::min(name.size(), previous_name_.size());
    uint32_t shared = 0;
    while (shared < most && name[shared] == previous_name_[shared]) shared++;
    put_varint(delta_column::names, shared);
    put_varint(delta_column::names, static_cast<uint32_t>(name.size()) - shared);
    put_bytes(delta_column::names, name.subspan(shared));
    previous_name_ = name;
    state_.text_bytes += static_cast<uint32_t>(name.size());
  }

  /// Writes a string. For a string that is in the dictionary, it writes the dictionary index + 1. For any other string,
  /// it writes 0, the length and the bytes.
  void put_string(std::span<const uint8_t> bytes) {
    using namespace layout;
    bytes = bytes.first(std::min<std::size_t>(bytes.size(), kMetaBytesMax));
    const auto length = static_cast<uint32_t>(bytes.size());
    const uint8_t* const column = columns_[delta_column::strings];
    const uint32_t mask = 2 * dictionary_capacity_ - 1;
    const uint32_t start = murmur3(bytes.data(), length, 0) & mask;
    uint32_t* free = nullptr;
    for (uint32_t probe = 0; probe < kProbesMax; probe++) {
      uint32_t& bucket = buckets_[(start + probe) & mask];
      if (bucket == 0) {
        free = &bucket;
        break;
      }
      if (bucket > dictionary_capacity_) continue;
      const DeltaEntry entry = dictionary_[bucket - 1];
      if (entry.length != length || uint64_t{entry.offset} + length > state_.tops[delta_column::strings]) continue;
      if (length > 0 && std::memcmp(column + entry.offset, bytes.data(), length) != 0) continue;
      put_varint(delta_column::strings, bucket);
      return;
    }
    put_varint(delta_column::strings, 0);
    put_varint(delta_column::strings, length);
    if (state_.dictionary_count < dictionary_capacity_) {
      dictionary_[state_.dictionary_count] = {state_.tops[delta_column::strings], length};
      state_.dictionary_count++;
      if (free != nullptr) *free = state_.dictionary_count;
    }
    put_bytes(delta_column::strings, bytes);
  }

  void put_byte(uint32_t column, uint32_t value) {
    columns_[column][state_.tops[column]++] = static_cast<uint8_t>(value);
  }

  /// Appends bytes to a column, which needs no bounds check. Each column is kDeltaRowBytesMax longer than a block, so
  /// the current row fits even when the earlier rows have filled a whole block.
  void put_bytes(uint32_t column, std::span<const uint8_t> bytes) {
    if (!bytes.empty()) std::memcpy(columns_[column] + state_.tops[column], bytes.data(), bytes.size());
    state_.tops[column] += static_cast<uint32_t>(bytes.size());
  }

  void put_varint(uint32_t column, uint32_t value) {
    for (; value > 127; value >>= 7) put_byte(column, (value & 127) | 128);
    put_byte(column, value);
  }

  static uint32_t varint_bytes(uint32_t value) {
    return value < 0x80 ? 1 : value < 0x4000 ? 2 : value < 0x200000 ? 3 : value < 0x10000000 ? 4 : 5;
  }

  uint32_t block_length() const {
    uint32_t length = kChecksumBytes + varint_bytes(row_count_) + varint_bytes(state_.text_bytes);
    for (const uint32_t top : state_.tops) length += varint_bytes(top) + top;
    return length;
  }

  /// Writes the block's head and columns into `out`. If no row was added, it writes nothing and the length is 0.
  void finish() {
    using namespace layout;
    words_[delta::dictionaryCount / 4] = state_.dictionary_count;
    words_[delta::outLength / 4] = 0;
    if (row_count_ == 0) return;
    uint8_t* to = out_ + kChecksumBytes;
    const auto put = [&to](uint32_t value) {
      for (; value > 127; value >>= 7) *to++ = static_cast<uint8_t>((value & 127) | 128);
      *to++ = static_cast<uint8_t>(value);
    };
    put(row_count_);
    put(state_.text_bytes);
    for (const uint32_t top : state_.tops) put(top);
    for (uint32_t i = 0; i < kDeltaColumns; i++) {
      std::memcpy(to, columns_[i], state_.tops[i]);
      to += state_.tops[i];
    }
    const auto length = static_cast<uint32_t>(to - out_);
    const auto checksum = static_cast<uint32_t>(xxh3_64(out_ + kChecksumBytes, length - kChecksumBytes, 0));
    std::memcpy(out_, &checksum, kChecksumBytes);
    words_[delta::outLength / 4] = length;
  }

  uint32_t* words_ = nullptr;
  uint32_t* slots_ = nullptr;
  uint8_t* out_ = nullptr;
  uint8_t* columns_[layout::kDeltaColumns] = {};
  DeltaEntry* dictionary_ = nullptr;
  uint32_t* buckets_ = nullptr;
  uint32_t capacity_ = 0;
  uint32_t block_bytes_ = 0;
  uint32_t dictionary_capacity_ = 0;

  State state_;
  uint32_t row_count_ = 0;
  std::span<const uint8_t> previous_name_;
  std::span<const uint8_t> previous_profile_;
  bool has_previous_ = false;
};

}  // namespace hearsay::kernels
