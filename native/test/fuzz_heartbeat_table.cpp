// Fuzz target of the heartbeat table. Whatever the table's memory contains, no access may leave that memory, and take()
// may accept a datagram only if it equals a stored one.

#include "../kernels/heartbeat_table.hpp"
#include "fuzz.hpp"

namespace {

using namespace hearsay;
using fuzz::Bytes;
using fuzz::require;

void run_one(const uint8_t* bytes, std::size_t length) {
  fuzz::Input input(bytes, length);
  const uint32_t rows = input.u8() % 2 == 0 ? 1 + input.u8() % 4 : fuzz::odd_word(input);
  const uint32_t packet_bytes = input.u8() % 2 == 0 ? input.u8() % 32 : fuzz::odd_word(input);
  Bytes memory(input.u16() % 2048);
  for (uint32_t writes = input.u8(); writes > 0 && !memory.empty(); writes--)
    memory[input.u16() % memory.size()] = static_cast<uint8_t>(input.u8());
  kernels::HeartbeatTable heartbeat_table;
  if (!heartbeat_table.attach(memory, rows, packet_bytes)) return;
  while (!input.done()) {
    const double now_ms = heartbeat_table.now(input.u16());
    heartbeat_table.tend(now_ms, [&](uint32_t row, const kernels::Datagram& sent) {
      require(row < rows && sent.bytes.size() <= packet_bytes, "a heartbeat beyond its row");
      const Bytes ip(sent.ip.begin(), sent.ip.end());
      const Bytes packet(sent.bytes.begin(), sent.bytes.end());
      heartbeat_table.take(row, now_ms, {ip, sent.port, packet});
      heartbeat_table.renew(row, now_ms, {ip, sent.port, packet}, Bytes(input.u8() % 40));
    });
    const Bytes ip = input.take(input.u8() % 17);
    const Bytes packet = input.take(input.u8() % 40);
    const uint32_t row = fuzz::odd_word(input);
    if (!heartbeat_table.take(row, now_ms, {ip, static_cast<uint16_t>(input.u8()), packet})) continue;
    require(row < rows && packet.size() <= packet_bytes, "taken for no row");
    require(ip.size() == 4 || ip.size() == 16, "taken from no address");
  }
}

}  // namespace

HEARSAY_FUZZ_TARGET(heartbeat_table, run_one)
