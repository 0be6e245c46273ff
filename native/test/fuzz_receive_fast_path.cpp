// Fuzz target of the socket's receive fast path: any datagram, sealed or not, for a table and a heartbeat table with any content.

#include <memory>

#include "../io/receive_fast_path.hpp"
#include "fuzz_members.hpp"
#include "openssl_stand_in.hpp"

namespace {

using namespace hearsay;
using fuzz::Bytes;
using fuzz::require;

constexpr uint32_t kPacketBytes = 96;
constexpr uint32_t kPort = 7946;
constexpr uint8_t kIp[] = {10, 10, 10, 10};

/// Builds an update or a ping that names the test members which fuzz::Members::fill() creates.
Bytes message_about_members(fuzz::Input& input) {
  Bytes out;
  const auto text = [&](const char* key) {
    out.push_back(static_cast<uint8_t>(0xa0 + std::strlen(key)));
    out.insert(out.end(), key, key + std::strlen(key));
  };
  const auto name = [&](const char* key) {
    text(key);
    text("member-0");
    out.back() = static_cast<uint8_t>('0' + input.u8() % 8);
  };
  const auto number = [&](const char* key, uint32_t value) {
    text(key);
    out.insert(out.end(), {0xcd, static_cast<uint8_t>(value >> 8), static_cast<uint8_t>(value)});
  };
  const uint8_t kinds[] = {layout::message::dead, layout::message::alive, layout::message::ping};
  const uint8_t kind = kinds[input.u8() % 3];
  const bool is_ping = kind == layout::message::ping;
  out = {kind, 0x86};
  if (is_ping && input.u8() % 4 == 0) out = {kind, 0x87, 0xa2, 'H', 'q', 0xc3};
  number("Hs", input.u8());
  name("Node");
  name(is_ping ? "SourceNode" : "From");
  number(is_ping ? "SeqNo" : "Incarnation", input.u16() >> input.u8() % 16);
  number(is_ping ? "SourcePort" : "Port", kPort);
  text(is_ping ? "SourceAddr" : "Addr");
  text("\n\n\n\n");
  return out;
}

void run_one(const uint8_t* bytes, std::size_t length) {
  using namespace layout;
  static fuzz::Members members;
  members.reset();
  fuzz::Input input(bytes, length);
  members.fill(input);
  members.rows.set(table::fastPath, fast_path::all);
  members.rows.set(table::leader, input.u8() % 8);
  if (members.rows.get(header::live) > 0) members.rows.set(table::selfSlot, 1);
  Bytes memory(1024);
  kernels::HeartbeatTable heartbeat_table;
  require(heartbeat_table.attach(memory, 1, kPacketBytes), "the heartbeat_table did not attach");
  const size_t standing_ack =
      kernels::heartbeat_header::header_bytes + 16 + kernels::heartbeat_row::datagrams + 3 * (24 + kPacketBytes);
  memory[standing_ack] = static_cast<uint8_t>(input.u8());
  for (uint32_t writes = input.u8() % 8; writes > 0; writes--)
    memory[input.u16() % memory.size()] = static_cast<uint8_t>(input.u8());
  io::AesGcm cipher;
  const bool has_key = cipher.set_key(Bytes(input.u8() % 2 * 16));
  const Bytes label = input.take(input.u8() % 3);
  Bytes nonces = input.take(input.u8() % 2 * 16);
  nonces.resize(nonces.size() * 3 / 2);
  const auto fast_path = std::make_unique<io::ReceiveFastPath>();
  fast_path->use_table(0, &members.table);
  fast_path->use_seal(has_key ? &cipher : nullptr, label, label, nonces);
  int64_t confirmed_ms = 0;
  fast_path->leases.add(kIp, kPort, label, &confirmed_ms);
  fast_path->leases.start(0, 1, 1, 0);
  fast_path->poll_leases(1, [](const kernels::Datagram&) {});
  for (int steps = 0; steps < 64 && !input.done(); steps++) {
    const uint32_t style = input.u8();
    if (style % 8 == 0) members.act(input);
    if (style % 8 == 1) members.rows.set(table::unread, 0);
    if (style % 8 == 2) members.hear(input.u8() % 8);
    const Bytes plain = (style & 8) != 0 ? input.take(input.u16() % 2200) : message_about_members(input);
    Bytes datagram = label;
    if (has_key) datagram.resize(datagram.size() + 13, 1);
    datagram.insert(datagram.end(), plain.begin(), plain.end());
    if (has_key) datagram.resize(datagram.size() + 16);
    if (has_key) cipher.seal(std::span(datagram).subspan(label.size() + 1), label);
    const bool is_forged = has_key && (style & 48) == 0;
    if (is_forged) datagram.back() ^= 1;
    const uint32_t changes = members.rows.get(header::changeCount);
    const io::Outcome outcome =
        fast_path->take(heartbeat_table, 0, members.now_ms(), {kIp, kPort, datagram}, (style & 64) != 0,
                        [](std::span<const uint8_t> ack) {
                          require(Bytes(ack.begin(), ack.end()).size() <= kPacketBytes, "a long ack");
                        });
    require(!is_forged || (outcome == io::Outcome::passed_on && changes == members.rows.get(header::changeCount)),
            "a forged datagram had an effect");
    if (!members.is_damaged) members.check();
  }
}

}  // namespace

HEARSAY_FUZZ_TARGET(receive_fast_path, run_one)
