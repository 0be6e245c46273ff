// Uses a UdpSocket on loopback while errors of earlier datagrams are pending, and prints what happens. Two ICMP
// messages cannot be timed to arrive between two calls, so sendmmsg() is replaced by one that fails on request.
#include <poll.h>
#include <sys/syscall.h>

#include <cstdio>
#include <vector>

#include "../io/udp_batch.hpp"

namespace {

using namespace hearsay::io;

constexpr uint8_t kLoopback[] = {127, 0, 0, 1};
constexpr int kHangMs = 30000;
int refusals = 0;
std::vector<uint8_t> memory(kUdpDescriptorsBytes + kUdpSlotBytes);

/// Returns "sent", "dropped" or "unreachable".
const char* send_to(UdpSocket& socket, uint16_t port) {
  std::ranges::fill(memory, 0);
  UdpDescriptor descriptor(memory.data(), 0);
  descriptor.set<uint32_t>(udp_descriptor::offset, kUdpDescriptorsBytes);
  descriptor.set<uint32_t>(udp_descriptor::length, 1);
  descriptor.set<uint16_t>(udp_descriptor::peer_port, port);
  descriptor.set<uint8_t>(udp_descriptor::peer_ip_length, 4);
  std::ranges::copy(kLoopback, descriptor.bytes(udp_descriptor::peer_ip));
  if (socket.send(memory, 1).failed == 0) return "sent";
  return descriptor.get<uint8_t>(udp_descriptor::flags) == udp_descriptor::flag_unreachable ? "unreachable" : "dropped";
}

bool wait_for(const UdpSocket& socket, short event) {
  pollfd watched{socket.fd(), event, 0};
  return ::poll(&watched, 1, kHangMs) == 1;
}

}  // namespace

extern "C" int sendmmsg(int fd, mmsghdr* messages, unsigned int count, int flags) {
  if (refusals == 0) return static_cast<int>(::syscall(SYS_sendmmsg, fd, messages, count, flags));
  refusals--;
  errno = ECONNREFUSED;
  return -1;
}

int main() {
  UdpSocket socket, peer;
  if (socket.open(kLoopback, 0, 0) != 0 || peer.open(kLoopback, 0, 0) != 0) return 1;
  for (const int count : {2, 1000}) {
    refusals = count;
    std::printf("after %d refusals: %s\n", count, send_to(socket, peer.port()));
  }
  refusals = 0;

  send_to(peer, socket.port());
  if (!wait_for(socket, POLLIN) || !socket.peek(memory)) return 1;
  peer.close();
  send_to(socket, peer.port());
  // gVisor reports no ICMP errors to an unconnected socket, so there none is pending.
  pollfd watched{socket.fd(), POLLERR, 0};
  ::poll(&watched, 1, 1000);
  socket.discard();
  std::printf("after discard(): %s\n", socket.peek(memory) ? "still there" : "gone");
}
