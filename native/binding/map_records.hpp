#pragma once

#include <napi.h>

#include <cstring>

#include "../kernels/map_records.hpp"
#include "args.hpp"

namespace hearsay::binding {

/// Reads the arguments `count` and `fields` (indexes 2 and 3), and returns the part of `fields` that holds `count`
/// records.
inline std::span<uint32_t> map_fields(Args& args) {
  const uint32_t count = args.u32(2, "count");
  const auto fields = args.words(3, "fields");
  const uint64_t words = uint64_t{count} * layout::map_record::words;
  if (count > layout::map_limit::records || words > fields.size()) args.reject("count", "at most the room of fields");
  return args.failed() ? fields : fields.first(words);
}

/// (message: Uint8Array, at: u32, count: u32, fields: Int32Array) -> end offset, or -REJECT.
inline Napi::Value index_map_records(const Napi::CallbackInfo& info) {
  Args args(info);
  const auto message = args.bytes(0, "message");
  const uint32_t at = args.u32(1, "at");
  const auto fields = map_fields(args);
  if (at > message.size() || message.size() > 0x7fffffff) args.reject("at", "an offset in a message below 2 GiB");
  if (args.failed()) return {};
  return Napi::Number::New(info.Env(), kernels::MapRecordReader(message, at).index(fields));
}

/// (message: Uint8Array, key: Int32Array, count: u32, fields: Int32Array) -> void.
inline Napi::Value hash_map_records(const Napi::CallbackInfo& info) {
  Args args(info);
  const auto message = args.bytes(0, "message");
  const auto words = args.words(1, "key");
  const auto fields = map_fields(args);
  kernels::HashKey key{};
  if (words.size_bytes() != sizeof key) args.reject("key", "four words");
  if (args.failed()) return {};
  std::memcpy(&key, words.data(), sizeof key);
  if (kernels::hash_map_records(message, key, fields)) return info.Env().Undefined();
  args.reject("fields", "records inside the message");
  return {};
}

inline void register_map_records(Napi::Env env, Napi::Object exports) {
  Napi::Object records = Napi::Object::New(env);
  records.Set("index", Napi::Function::New<index_map_records>(env, "index"));
  records.Set("hash", Napi::Function::New<hash_map_records>(env, "hash"));
  exports.Set("mapRecords", records);
}

}  // namespace hearsay::binding
