// duplicateDescriptor(fd) duplicates the file descriptor of a socket. It returns the new descriptor, or -errno. Linux
// only.
#pragma once

#include <fcntl.h>
#include <napi.h>

#include <cerrno>

#include "args.hpp"

namespace hearsay::binding {

inline Napi::Value duplicate_descriptor(const Napi::CallbackInfo& info) {
  // The copy must not get one of the numbers 0 to 2, because Node takes those for the standard streams and never closes
  // them.
  constexpr int kLowest = 3;
  Args args(info);
  const int fd = args.i32(0, "fd");
  if (args.failed()) return {};
  const int copy = ::fcntl(fd, F_DUPFD_CLOEXEC, kLowest);
  return Napi::Number::New(info.Env(), copy < 0 ? -errno : copy);
}

inline void register_descriptors(Napi::Env env, Napi::Object exports) {
  exports.Set("duplicateDescriptor", Napi::Function::New<duplicate_descriptor>(env, "duplicateDescriptor"));
}

}  // namespace hearsay::binding
