#pragma once

namespace hearsay::kernels {

/// Prefetches memory that will be needed soon. This matters in a load test, whose thousands of member tables do not fit
/// into the CPU cache.
inline void fetch(const void* at) {
#ifdef __GNUC__
  __builtin_prefetch(at);
  // Without this empty statement, GCC optimizes away a loop that only prefetches.
  asm volatile("");
#else
  static_cast<void>(at);
#endif
}

}  // namespace hearsay::kernels
