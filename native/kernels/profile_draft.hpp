// Builds a member's profile from an alive record, so that it can be compared with the stored one. A profile consists of
// layers, versions, port, IP, metadata and start field. The specification is src/core/kernels/js/profile-draft.ts.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <span>

#include "interner.hpp"
#include "layout.hpp"

namespace hearsay::kernels {

inline constexpr uint32_t kVsnBytes = 6;
/// The size of a profile's first fields: the member's set of layers and its protocol versions.
inline constexpr uint32_t kAbilityBytes = layout::profile::port;

inline bool same_bytes(std::span<const uint8_t> a, std::span<const uint8_t> b) {
  return a.size() == b.size() && (a.empty() || std::memcmp(a.data(), b.data(), a.size()) == 0);
}

/// The length of the start field that ends `bytes`. It exceeds the size of `bytes` when that is too short.
inline std::size_t start_field_length(std::span<const uint8_t> bytes) {
  using namespace layout;
  if (bytes.size() < kStartBytes || (bytes[bytes.size() - kStartBytes] & kOffersMark) == 0) return kStartBytes;
  if (bytes.size() < kOffersTrailerBytes) return kOffersTrailerBytes;
  const auto trailer = bytes.last(kOffersTrailerBytes);
  return kOffersTrailerBytes + ((uint32_t{trailer[0]} << 8) | trailer[1]);
}

/// Reads the start time of a process from a start field, ms. Returns 0 when the field is empty.
inline uint64_t read_start(std::span<const uint8_t> field) {
  using namespace layout;
  if (field.size() < kStartBytes) return 0;
  const auto bytes = field.last(kStartBytes);
  uint64_t ms = bytes[0] & ~kOffersMark;
  for (uint32_t i = 1; i < kStartBytes; i++) ms = (ms << 8) | bytes[i];
  return ms;
}

/// True for a valid start field of a member whose name has `name_length` bytes.
inline bool is_start_field(std::span<const uint8_t> field, std::size_t name_length) {
  using namespace layout;
  if (field.size() != kStartBytes && field.size() <= kOffersTrailerBytes) return false;
  return name_length + field.size() <= kNameBytesMax + kOffersTrailerBytes &&
         start_field_length(field) == field.size() && read_start(field) != 0;
}

/// A view of the fields of a profile that is stored in the interner. All fields are empty when the stored bytes are
/// invalid.
struct Profile {
  std::span<const uint8_t> vsn;
  std::span<const uint8_t> address;  // port, IP length, IP
  std::span<const uint8_t> ip;
  std::span<const uint8_t> meta;
  std::span<const uint8_t> start;  // the start field, with the offers
  uint32_t port = 0;

  explicit Profile(std::span<const uint8_t> bytes) {
    using namespace layout;
    if (bytes.size() < profile::ip || bytes.size() - profile::ip < bytes[profile::ipLength]) return;
    const uint32_t ip_length = bytes[profile::ipLength];
    vsn = bytes.subspan(profile::vsn, kVsnBytes);
    address = bytes.subspan(profile::port, 3 + ip_length);
    ip = bytes.subspan(profile::ip, ip_length);
    meta = bytes.subspan(profile::ip + ip_length);
    const std::size_t field = start_field_length(meta);
    if ((bytes[profile::layers + 1] & (kStartBit >> 8)) != 0 && meta.size() >= field) {
      start = meta.last(field);
      meta = meta.first(meta.size() - field);
    }
    port = (uint32_t{bytes[profile::port]} << 8) | bytes[profile::port + 1];
  }

  // The following values are computed on demand. They are seldom needed, and as fields they would have to be filled in
  // each time a Profile is constructed.

  /// Layers and versions.
  std::span<const uint8_t> abilities() const {
    if (vsn.empty()) return {};
    return {vsn.data() - layout::profile::vsn, kAbilityBytes};
  }
  uint32_t layers() const {
    uint32_t value = 0;
    if (!vsn.empty()) std::memcpy(&value, vsn.data() - layout::profile::vsn + layout::profile::layers, sizeof value);
    return value;
  }

  /// The start time of the member's process, ms; 0 when it is unknown.
  uint64_t start_ms() const { return read_start(start); }

  std::span<const uint8_t> offers() const {
    return start.first(start.size() - std::min<std::size_t>(start.size(), layout::kOffersTrailerBytes));
  }

  bool is_at(uint32_t other_port, std::span<const uint8_t> other_ip) const {
    return port == other_port && same_bytes(ip, other_ip);
  }
};

class ProfileDraft {
 public:
  /// `ip` has 4 or 16 bytes, `meta` at most kMetaBytesMax. Missing version bytes count as zeros. `start` is a valid
  /// start field, or empty.
  void compose(uint32_t layers, std::span<const uint8_t> start, const uint8_t* vsn, uint32_t vsn_length, uint32_t port,
               std::span<const uint8_t> ip, std::span<const uint8_t> meta) {
    using namespace layout;
    vsn_length_ = vsn_length;
    if (vsn_length >= kVsnBytes) {
      std::memcpy(bytes_ + profile::vsn, vsn, kVsnBytes);
    } else {
      std::memset(bytes_ + profile::vsn, 0, kVsnBytes);
    }
    bytes_[profile::port] = static_cast<uint8_t>(port >> 8);
    bytes_[profile::port + 1] = static_cast<uint8_t>(port);
    bytes_[profile::ipLength] = static_cast<uint8_t>(ip.size());
    std::memcpy(bytes_ + profile::ip, ip.data(), ip.size());
    if (!meta.empty()) std::memcpy(bytes_ + profile::ip + ip.size(), meta.data(), meta.size());
    meta_end_ = profile::ip + static_cast<uint32_t>(ip.size() + meta.size());
    take_details(layers, start);
  }

  /// Makes this draft a copy of the profile `known`, with its layers and start field replaced by the given ones.
  void compose_from(std::span<const uint8_t> known, uint32_t layers, std::span<const uint8_t> start) {
    const std::size_t end = known.size() - Profile(known).start.size();
    meta_end_ = static_cast<uint32_t>(std::min(end, kMetaEndMax));
    std::memcpy(bytes_, known.data(), meta_end_);
    take_details(layers, start);
  }

  /// Copies from the known profile the fields that a relaying member has dropped. memberlist drops the layers and the
  /// start time (`has_ext` is then false), and version 1 of the delta push-pull drops the start time.
  void keep_details(const Profile& known, bool has_ext) {
    const bool is_start_lost = (layers_ & layout::kStartBit) != 0 && start_ms_ == 0;
    if (!has_ext || is_start_lost) set_details(has_ext ? layers_ : known.layers(), known.start_ms());
  }

  /// The start time of the member's process, ms; 0 when the draft has none.
  uint64_t start_ms() const { return start_ms_; }

  /// True when the record contained all six version bytes.
  bool has_versions() const { return vsn_length_ >= kVsnBytes; }

  /// True when this member and the member of the given profile understand each other's versions.
  bool is_compatible_with(const Profile& other) const {
    if (other.vsn.size() != kVsnBytes) return false;
    const uint8_t* const vsn = bytes_ + layout::profile::vsn;
    for (uint32_t range = 0; range < kVsnBytes; range += 3) {
      const uint8_t spoken = vsn[range + 2];
      const uint8_t heard = other.vsn[range + 2];
      if (spoken < other.vsn[range] || spoken > other.vsn[range + 1]) return false;
      if (heard < vsn[range] || heard > vsn[range + 1]) return false;
    }
    return true;
  }

  /// Copies the versions from the known profile if the alive record had fewer than six version bytes.
  void keep_versions(const Profile& known) {
    if (vsn_length_ >= kVsnBytes || known.vsn.size() != kVsnBytes) return;
    std::memcpy(bytes_ + layout::profile::vsn, known.vsn.data(), kVsnBytes);
  }

  std::span<const uint8_t> bytes() const { return {bytes_, length_}; }

  bool is_same_address(const Profile& known) const { return same_bytes(known.address, Profile(bytes()).address); }
  bool is_same_meta(const Profile& known) const { return same_bytes(known.meta, Profile(bytes()).meta); }
  bool is_same_offers(const Profile& known) const { return same_bytes(known.offers(), Profile(bytes()).offers()); }
  /// True when this draft has the same metadata and exactly the same six version bytes as `known`. It is used to
  /// compare an alive message about ourselves with our own profile.
  bool is_same_content(const Profile& known) const {
    return vsn_length_ == kVsnBytes && is_same_meta(known) && same_bytes(known.vsn, Profile(bytes()).vsn);
  }

 private:
  static constexpr std::size_t kMetaEndMax = layout::profile::ip + 16 + layout::kMetaBytesMax;

  void take_details(uint32_t layers, std::span<const uint8_t> start) {
    set_details(layers, read_start(start));
    if (start.size() <= layout::kStartBytes) return;
    std::memcpy(bytes_ + meta_end_, start.data(), start.size());
    length_ = meta_end_ + static_cast<uint32_t>(start.size());
  }

  /// Writes the layer bits, and a start field without offers.
  void set_details(uint32_t layers, uint64_t start_ms) {
    using namespace layout;
    layers_ = layers;
    std::memcpy(bytes_ + profile::layers, &layers, sizeof layers);
    const bool has_field = (layers & kStartBit) != 0;
    start_ms_ = has_field ? start_ms : 0;
    length_ = meta_end_ + (has_field ? kStartBytes : 0);
    for (uint32_t i = length_; i > meta_end_; i--, start_ms >>= 8) bytes_[i - 1] = static_cast<uint8_t>(start_ms);
  }

  uint8_t bytes_[kMetaEndMax + layout::kNameBytesMax + layout::kOffersTrailerBytes] = {};
  uint64_t start_ms_ = 0;
  uint32_t layers_ = 0;
  uint32_t meta_end_ = 0;
  uint32_t length_ = 0;
  uint32_t vsn_length_ = 0;
};

}  // namespace hearsay::kernels
