// Fuzz target of the 64-bit hashes. They must not read outside of the value, and the result must not depend
// on the alignment.

#include "../kernels/hash64.hpp"
#include "fuzz.hpp"

namespace {

using namespace hearsay;
using fuzz::Bytes;
using fuzz::require;

void check_value(const Bytes& value, uint64_t seed) {
  const uint64_t hash = kernels::xxh3_64(value.data(), value.size(), seed);
  Bytes moved(value.size() + 1);
  std::copy(value.begin(), value.end(), moved.begin() + 1);
  require(hash == kernels::xxh3_64(moved.data() + 1, value.size(), seed), "the alignment changes the hash");
  const kernels::HashKey key{seed, ~seed};
  require(
      kernels::siphash24(value.data(), value.size(), key) == kernels::siphash24(moved.data() + 1, value.size(), key),
      "the alignment changes the keyed hash");
}

void run_one(const uint8_t* bytes, std::size_t length) {
  fuzz::Input input(bytes, length);
  const uint64_t seed = input.u32();
  const uint32_t size = input.u16() % 4096;
  const Bytes value = input.take(size);
  check_value(value, seed);
  check_value(value, seed << 32 | seed);
  // Sometimes repeat the value to up to 6,000 bytes. Random inputs alone would seldom end near a block boundary.
  if (!value.empty() && (seed & 7) == 0) {
    Bytes tiled(1 + size % 6000);
    for (std::size_t i = 0; i < tiled.size(); i++) tiled[i] = static_cast<uint8_t>(value[i % value.size()] + (i >> 6));
    check_value(tiled, seed);
  }
}

}  // namespace

HEARSAY_FUZZ_TARGET(hash64, run_one)
