// Fuzz target of the records of maps. Whatever index() accepts lies inside the message, and can be hashed.

#include "../kernels/map_records.hpp"
#include "fuzz.hpp"

namespace {

using namespace hearsay;
using fuzz::Bytes;
using fuzz::require;

void run_one(const uint8_t* bytes, std::size_t length) {
  fuzz::Input input(bytes, length);
  std::vector<uint32_t> fields((input.u8() % 8) * layout::map_record::words);
  Bytes message = input.take(input.u16() % 1024);
  // Sometimes reduce all bytes to 0..2, because small numbers are far more often valid as lengths and writer numbers.
  if (fields.size() < 6 * layout::map_record::words)
    for (uint8_t& byte : message) byte %= 3;
  const int32_t end = kernels::MapRecordReader(message, 0).index(fields);
  require(end <= static_cast<int64_t>(message.size()), "records beyond the message");
  const bool is_hashed = kernels::hash_map_records(message, {1, 2}, fields);
  require(is_hashed || end < 0, "accepted records cannot be hashed");
}

}  // namespace

HEARSAY_FUZZ_TARGET(hash64, run_one)
