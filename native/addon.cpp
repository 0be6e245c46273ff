// The only source file of the addon that is compiled. CMakeLists.txt, binding.gyp and scripts/package/prebuilds.mjs compile it
// with the options in native/flags.txt.
//
// Each worker thread loads the addon again. Each load gets its own Addon object and AddonData, and nothing is static.
//
// A handle is an instance of an exported class. Each method checks that `this` is a handle of its own class
// (LiveHandles in binding/addon_data.hpp), so calling it on a foreign object throws instead of crashing. A handle keeps
// alive its arena, the memory on which its kernel works.

#ifndef NAPI_VERSION
#define NAPI_VERSION 9
#endif
#define NAPI_DISABLE_CPP_EXCEPTIONS
#define NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS

#include <napi.h>

#include "binding/addon_data.hpp"
#include "binding/broadcast_queue.hpp"
#include "binding/delta.hpp"
#include "binding/digest.hpp"
#include "binding/handle.hpp"
#include "binding/interner.hpp"
#include "binding/map_records.hpp"
#include "binding/member_table.hpp"
#include "binding/packet_codec.hpp"
#include "kernels/layout.hpp"
#include "kernels/prng.hpp"
#ifdef __linux__
#include "binding/aes_gcm.hpp"
#include "binding/descriptors.hpp"
#include "binding/notify.hpp"
#include "binding/udp.hpp"
#endif

namespace hearsay {

class HearsayAddon : public Napi::Addon<HearsayAddon> {
 public:
  HearsayAddon(Napi::Env env, Napi::Object exports) {
    DefineAddon(exports, {InstanceMethod<&HearsayAddon::abi>("abi")});
    binding::register_interner(env, data_, exports);
    binding::register_packet_codec(env, data_, exports);
    binding::register_member_table(env, data_, exports);
    binding::register_broadcast_queue(env, data_, exports);
    binding::register_digest(env, data_, exports);
    binding::register_delta(env, data_, exports);
    binding::register_map_records(env, exports);
#ifdef __linux__
    binding::register_aes_gcm(env, data_, exports);
    binding::register_udp(env, data_, exports);
    binding::register_descriptors(env, exports);
    binding::register_notify(env, exports);
#endif
  }

 private:
  /// Returns an object with every constant that C++ and TypeScript share, each under its TypeScript name.
  Napi::Value abi(const Napi::CallbackInfo& info) {
    const Napi::Env env = info.Env();
    Napi::Object all = Napi::Object::New(env);
    all.Set("EXT_KEY", layout::kExtKey);
    all.Set("LAYERS_KEY", layout::kLayersKey);
    all.Set("START_KEY", layout::kStartKey);
    all.Set("DIGEST_KEY", layout::kDigestKey);
    all.Set("WATCHING_KEY", layout::kWatchingKey);

#define HEARSAY_SET_SCALAR(cpp, ts, value) all.Set(#ts, layout::cpp);
    HEARSAY_SCALARS(HEARSAY_SET_SCALAR)
#undef HEARSAY_SET_SCALAR

#define HEARSAY_SET_ENTRY(name, value) group.Set(#name, uint32_t{value});
#define HEARSAY_SET_GROUP(suffix, space)                         \
  {                                                              \
    Napi::Object group = Napi::Object::New(env);                 \
    HEARSAY_##suffix(HEARSAY_SET_ENTRY) all.Set(#suffix, group); \
  }
    HEARSAY_GROUPS(HEARSAY_SET_GROUP)
#undef HEARSAY_SET_GROUP
#undef HEARSAY_SET_ENTRY
    return all;
  }

  binding::AddonData data_;
};

}  // namespace hearsay

using hearsay::HearsayAddon;
NODE_API_ADDON(HearsayAddon)
