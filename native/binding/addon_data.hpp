// The data of one loaded copy of the addon. There is one per Node environment (main thread, each worker), so
// there are no statics.
#pragma once

#include <napi.h>

#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace hearsay::binding {

/// Records the C++ objects that are alive, and the class of each. napi_unwrap returns whatever pointer an object wraps,
/// even one that belongs to another addon. So a pointer is dereferenced only after it was found here with the expected
/// class. (Node-API's type tags do the same check in 100 ns; this lookup takes 5 ns.)
class LiveHandles {
 public:
  void add(const void* handle, uint32_t class_id) { classes_[handle] = class_id; }
  void remove(const void* handle) {
    classes_.erase(handle);
    delete_if_unused();
  }
  bool has(const void* handle, uint32_t class_id) const {
    const auto found = classes_.find(handle);
    return found != classes_.end() && found->second == class_id;
  }
  /// Call this when the addon is finalized. At exit, Node may finalize the addon before its handles. So this object is
  /// deleted now only if no handle is alive. Otherwise it is deleted when the last handle is removed.
  void abandon() {
    abandoned_ = true;
    delete_if_unused();
  }

 private:
  struct HashPointer {
    size_t operator()(const void* pointer) const { return reinterpret_cast<uintptr_t>(pointer) >> 4; }
  };

  void delete_if_unused() {
    if (abandoned_ && classes_.empty()) delete this;
  }

  std::unordered_map<const void*, uint32_t, HashPointer> classes_;
  bool abandoned_ = false;
};

struct AddonData {
  LiveHandles* const live = new LiveHandles();

  AddonData() = default;
  ~AddonData() { live->abandon(); }
  AddonData(const AddonData&) = delete;
  AddonData& operator=(const AddonData&) = delete;
};

/// The values of `T::kClassId` for exported classes that do not wrap a kernel. A class that wraps a kernel uses the
/// kernel's id as its class id.
namespace class_id {
inline constexpr uint32_t udp_socket = 100;
inline constexpr uint32_t aes_gcm = 101;
}  // namespace class_id

}  // namespace hearsay::binding
