// Builds a member's profile from an alive record, so that it can be compared with the stored one. A profile consists of
// layers, versions, port, IP, metadata and start time. The specification is src/core/kernels/js/profile-draft.ts.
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

/// Reads a process's start time, ms: a big-endian integer of kStartBytes bytes. Returns 0 for any other length.
inline uint64_t read_start(std::span<const uint8_t> bytes) {
  if (bytes.size() != layout::kStartBytes) return 0;
  uint64_t ms = 0;
  for (uint32_t i = 0; i < layout::kStartBytes; i++) ms = (ms << 8) | bytes[i];
  return ms;
}

/// A view of the fields of a profile that is stored in the interner. All fields are empty when the stored bytes are
/// invalid.
struct Profile {
  std::span<const uint8_t> vsn;
  std::span<const uint8_t> address;  // port, IP length, IP
  std::span<const uint8_t> ip;
  std::span<const uint8_t> meta;
  std::span<const uint8_t> start;
  uint32_t port = 0;

  explicit Profile(std::span<const uint8_t> bytes) {
    using namespace layout;
    if (bytes.size() < profile::ip || bytes.size() - profile::ip < bytes[profile::ipLength]) return;
    const uint32_t ip_length = bytes[profile::ipLength];
    vsn = bytes.subspan(profile::vsn, kVsnBytes);
    address = bytes.subspan(profile::port, 3 + ip_length);
    ip = bytes.subspan(profile::ip, ip_length);
    meta = bytes.subspan(profile::ip + ip_length);
    if ((bytes[profile::layers + 1] & (kStartBit >> 8)) != 0 && meta.size() >= kStartBytes) {
      start = meta.last(kStartBytes);
      meta = meta.first(meta.size() - kStartBytes);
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

  bool is_at(uint32_t other_port, std::span<const uint8_t> other_ip) const {
    return port == other_port && same_bytes(ip, other_ip);
  }
};

class ProfileDraft {
 public:
  /// `ip` has 4 or 16 bytes, `meta` at most kMetaBytesMax. Missing version bytes count as zeros.
  void compose(uint32_t layers, uint64_t start_ms, const uint8_t* vsn, uint32_t vsn_length, uint32_t port,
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
    set_details(layers, start_ms);
  }

  /// Makes this draft a copy of the profile `known`, with its layers and start time replaced by the given ones.
  void compose_from(std::span<const uint8_t> known, uint32_t layers, uint64_t start_ms) {
    const std::size_t end = known.size() - Profile(known).start.size();
    meta_end_ = static_cast<uint32_t>(std::min(end, sizeof bytes_ - layout::kStartBytes));
    std::memcpy(bytes_, known.data(), meta_end_);
    set_details(layers, start_ms);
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
  /// True when this draft has the same metadata and exactly the same six version bytes as `known`. It is used to
  /// compare an alive message about ourselves with our own profile.
  bool is_same_content(const Profile& known) const {
    return vsn_length_ == kVsnBytes && is_same_meta(known) && same_bytes(known.vsn, Profile(bytes()).vsn);
  }

 private:
  void set_details(uint32_t layers, uint64_t start_ms) {
    using namespace layout;
    layers_ = layers;
    std::memcpy(bytes_ + profile::layers, &layers, sizeof layers);
    const bool has_field = (layers & kStartBit) != 0;
    start_ms_ = has_field ? start_ms : 0;
    length_ = meta_end_ + (has_field ? kStartBytes : 0);
    for (uint32_t i = length_; i > meta_end_; i--, start_ms >>= 8) bytes_[i - 1] = static_cast<uint8_t>(start_ms);
  }

  uint8_t bytes_[layout::profile::ip + 16 + layout::kMetaBytesMax + layout::kStartBytes] = {};
  uint64_t start_ms_ = 0;
  uint32_t layers_ = 0;
  uint32_t meta_end_ = 0;
  uint32_t length_ = 0;
  uint32_t vsn_length_ = 0;
};

}  // namespace hearsay::kernels
