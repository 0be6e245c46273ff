// Sends one datagram to a unix socket, as systemd's notification protocol (sd_notify) requires. Node itself can send
// datagrams only over UDP.
#pragma once

#include <errno.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

namespace hearsay::io {

/// `path` names a socket file, or, when it begins with '@', a socket in Linux's abstract namespace. Never blocks.
/// Returns 0 or -errno.
inline int notify(std::span<const uint8_t> path, std::span<const uint8_t> message) {
  sockaddr_un address{};
  if (path.empty() || path.size() >= sizeof address.sun_path) return -EINVAL;
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  if (path[0] == '@') address.sun_path[0] = 0;
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return -errno;
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  const ssize_t sent = ::sendto(fd, message.data(), message.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
                                reinterpret_cast<const sockaddr*>(&address), length);
  const int status = sent < 0 ? -errno : 0;
  ::close(fd);
  return status;
}

}  // namespace hearsay::io
