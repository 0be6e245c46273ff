// Draws from the memory of systemNonces() in src/wire/crypto.ts, so that a member has one source of nonces.
#pragma once

#include <time.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <span>

namespace hearsay::io {

inline constexpr size_t kNonceStateBytes = 24;

/// Writes 12 bytes. Returns false when the count in `state` is not one that the source can reach.
inline bool next_nonce(std::span<uint8_t, kNonceStateBytes> state, uint8_t* out) {
  constexpr size_t kCounterAt = 4;
  constexpr size_t kCountAt = 16;
  timespec time{};
  ::clock_gettime(CLOCK_REALTIME, &time);
  double count = 0;
  std::memcpy(&count, &state[kCountAt], sizeof count);
  if (!(count >= 0 && count < 0x1p53)) return false;
  count = std::max(count + 1, static_cast<double>(time.tv_sec) * 1e6 + static_cast<double>(time.tv_nsec / 1000));
  std::memcpy(&state[kCountAt], &count, sizeof count);
  uint64_t counter = 0;
  for (size_t i = 0; i < 8; i++) counter = (counter << 8) | state[kCounterAt + i];
  counter += static_cast<uint64_t>(count);
  std::memcpy(out, state.data(), kCounterAt);
  for (size_t i = 0; i < 8; i++) out[kCounterAt + i] = static_cast<uint8_t>(counter >> (56 - 8 * i));
  return true;
}

}  // namespace hearsay::io
