// The data of one loaded copy of the addon. There is one per Node environment (main thread, each worker), so
// there are no statics.
#pragma once

#include <napi.h>

#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace hearsay::binding {

/// The C++ objects that are alive, and the class of each. napi_unwrap returns any pointer that an object
/// wraps, also one of another addon. A pointer that is found here is one of ours and has the given class;
/// nothing is read through it before that is known. (Type tags of Node-API do the same check in 100 ns, this
/// lookup takes 5.)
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
  /// The addon is gone. The last handle deletes this object, because Node does not promise in which order it
  /// finalizes handles and addon at exit.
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

/// `T::kClassId` of exported classes that are not kernels. Kernels use their kernel id.
namespace class_id {
inline constexpr uint32_t udp_socket = 100;
inline constexpr uint32_t aes_gcm = 101;
}  // namespace class_id

}  // namespace hearsay::binding
