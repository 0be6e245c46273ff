#pragma once

namespace hearsay::kernels {

/// Asks the processor for memory that will be needed soon, without waiting for it. The tables of a load test are
/// never in the cache.
inline void fetch(const void* at) {
#ifdef __GNUC__
  __builtin_prefetch(at);
  // Without this, GCC removes a loop that does nothing else.
  asm volatile("");
#else
  static_cast<void>(at);
#endif
}

}  // namespace hearsay::kernels
