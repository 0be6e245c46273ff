// The binding of io::notify, which sends a notification to systemd. notify(path, message) returns 0 or -errno. Linux
// only.
#pragma once

#include <napi.h>

#include "../io/notify.hpp"
#include "args.hpp"

namespace hearsay::binding {

inline Napi::Value notify(const Napi::CallbackInfo& info) {
  Args args(info);
  const auto path = args.bytes(0, "path");
  const auto message = args.bytes(1, "message");
  if (args.failed()) return {};
  return Napi::Number::New(info.Env(), io::notify(path, message));
}

inline void register_notify(Napi::Env env, Napi::Object exports) {
  exports.Set("notify", Napi::Function::New<notify>(env, "notify"));
}

}  // namespace hearsay::binding
