// Defines the few functions of the C++ library that the addon calls. Only prebuilt binaries use this file
// (scripts/package/prebuilds.mjs).
//
// A prebuilt addon must not need a C++ library, because systems have different ones, or none. Linking a
// static one takes minutes per platform and doubles the size of the file. Everything else that the addon uses
// is in headers. If the addon starts to call another function, scripts/package/prebuilds.mjs fails and names it:
// define the function here, or avoid it.
#include <cstddef>
#include <cstdlib>
#include <new>
#include <unordered_map>

// The addon is built without exceptions, so running out of memory ends the process, as it does in Node
// itself.
void* operator new(std::size_t size) {
  void* const memory = std::malloc(size == 0 ? 1 : size);
  if (memory == nullptr) std::abort();
  return memory;
}
void* operator new[](std::size_t size) { return operator new(size); }
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete[](void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }
void operator delete[](void* memory, std::size_t) noexcept { std::free(memory); }

/// libc++ calls this where it would throw.
void std::__libcpp_verbose_abort(const char*, ...) noexcept { std::abort(); }

/// The number of buckets of an unordered_map: the smallest prime number that is not below `least`.
std::size_t std::__next_prime(std::size_t least) {
  const auto is_prime = [](std::size_t n) {
    for (std::size_t by = 2; by * by <= n; by++)
      if (n % by == 0) return false;
    return true;
  };
  std::size_t n = least < 2 ? 2 : least;
  while (!is_prime(n)) n++;
  return n;
}
