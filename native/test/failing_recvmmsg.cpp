// Simulates a flood of ICMP errors when it is preloaded into a process (LD_PRELOAD). Every second recvmmsg() fails with
// an error that ICMP messages cause on a UDP socket. Also, a socket's error queue never becomes empty, as if the
// messages arrived faster than they are read. A simulation is needed because only root can send real ICMP errors.
#include <time.h>  // <linux/errqueue.h> needs it before

#include <dlfcn.h>
#include <errno.h>
#include <linux/errqueue.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <atomic>
#include <cstddef>
#include <cstring>

extern "C" int recvmmsg(int fd, mmsghdr* messages, unsigned int count, int flags, timespec* timeout) {
  using Receive = int (*)(int, mmsghdr*, unsigned int, int, timespec*);
  static const auto real = reinterpret_cast<Receive>(dlsym(RTLD_NEXT, "recvmmsg"));
  static constexpr int kErrors[] = {EPROTO, ENOPROTOOPT, EMSGSIZE, EOPNOTSUPP, ENONET, EACCES, EHOSTUNREACH};
  static std::atomic<size_t> calls{0};
  const size_t call = calls++;
  if (call % 2 != 0) return real(fd, messages, count, flags, timeout);
  errno = kErrors[call / 2 % (sizeof kErrors / sizeof *kErrors)];
  return -1;
}

extern "C" ssize_t recvmsg(int fd, msghdr* message, int flags) {
  using Receive = ssize_t (*)(int, msghdr*, int);
  static const auto real = reinterpret_cast<Receive>(dlsym(RTLD_NEXT, "recvmsg"));
  const ssize_t received = real(fd, message, flags);
  if ((flags & MSG_ERRQUEUE) == 0 || received >= 0) return received;
  sock_extended_err error{};
  error.ee_errno = EPROTO;
  cmsghdr* control = CMSG_FIRSTHDR(message);
  control->cmsg_level = SOL_IP;
  control->cmsg_type = IP_RECVERR;
  control->cmsg_len = CMSG_LEN(sizeof error);
  std::memcpy(CMSG_DATA(control), &error, sizeof error);
  return 0;
}
