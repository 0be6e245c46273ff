// useHugePages(bytes) asks Linux to back the memory around `bytes` with huge pages, now. It is only advice, which
// kernels before 6.1 ignore.
#pragma once

#include <napi.h>
#include <sys/mman.h>

#include <cstdint>

#include "args.hpp"

namespace hearsay::binding {

inline Napi::Value use_huge_pages(const Napi::CallbackInfo& info) {
  constexpr uintptr_t kPageBytes = 2 << 20;
  // MADV_COLLAPSE, which older headers lack. It changes no content, so the range may include neighbouring memory.
  constexpr int kCollapse = 25;
  Args args(info);
  const auto bytes = args.bytes(0, "bytes");
  if (args.failed()) return {};
  const auto start = reinterpret_cast<uintptr_t>(bytes.data());
  for (uintptr_t page = (start + kPageBytes - 1) & ~(kPageBytes - 1); page < start + bytes.size(); page += kPageBytes)
    ::madvise(reinterpret_cast<void*>(page), kPageBytes, kCollapse);
  return info.Env().Undefined();
}

inline void register_huge_pages(Napi::Env env, Napi::Object exports) {
  exports.Set("useHugePages", Napi::Function::New<use_huge_pages>(env, "useHugePages"));
}

}  // namespace hearsay::binding
