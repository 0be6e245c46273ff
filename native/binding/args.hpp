// Reads arguments strictly. Node-API alone would silently convert NaN, 1.5 and 2^32 to some integer.
#pragma once

#include <napi.h>

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <limits>
#include <span>

namespace hearsay::binding {

/// Reads the arguments of one call. At the first invalid argument, it throws a TypeError that names this argument. From
/// then on `failed()` is true, all reads return 0, and the method must return at once, because a JavaScript exception
/// is pending.
class Args {
 public:
  explicit Args(const Napi::CallbackInfo& info) : info_(info) {}

  bool failed() const { return failed_; }

  uint32_t u32(size_t index, const char* name) {
    return static_cast<uint32_t>(integer(index, name, 0, std::numeric_limits<uint32_t>::max()));
  }

  int32_t i32(size_t index, const char* name) {
    return static_cast<int32_t>(
        integer(index, name, std::numeric_limits<int32_t>::min(), std::numeric_limits<int32_t>::max()));
  }

  /// Any finite number.
  double f64(size_t index, const char* name) {
    double value = 0;
    if (!number(index, value) || !std::isfinite(value)) {
      reject(name, "a finite number");
      return 0;
    }
    return value;
  }

  /// The memory of a Uint8Array (over an ArrayBuffer or a SharedArrayBuffer). Valid during this call only.
  std::span<uint8_t> bytes(size_t index, const char* name) {
    return array<uint8_t>(index, name, napi_uint8_array, "a Uint8Array");
  }

  /// The memory of an Int32Array. Valid during this call only.
  std::span<uint32_t> words(size_t index, const char* name) {
    return array<uint32_t>(index, name, napi_int32_array, "an Int32Array");
  }

  /// Throws a TypeError "<name>: expected <what>", unless an exception is pending already.
  void reject(const char* name, const char* what) {
    if (failed_) return;
    failed_ = true;
    char message[160];
    std::snprintf(message, sizeof message, "%s: expected %s", name, what);
    napi_throw_type_error(info_.Env(), "ERR_ARGUMENT_INVALID", message);
  }

 private:
  template <typename Element>
  std::span<Element> array(size_t index, const char* name, napi_typedarray_type wanted, const char* what) {
    if (failed_) return {};
    napi_typedarray_type type = napi_int8_array;
    size_t length = 0;
    void* data = nullptr;
    if (napi_get_typedarray_info(info_.Env(), info_[index], &type, &length, &data, nullptr, nullptr) != napi_ok ||
        type != wanted) {
      reject(name, what);
      return {};
    }
    return {static_cast<Element*>(data), data == nullptr ? 0 : length};
  }

  bool number(size_t index, double& value) {
    return !failed_ && napi_get_value_double(info_.Env(), info_[index], &value) == napi_ok;
  }

  double integer(size_t index, const char* name, double low, double high) {
    double value = 0;
    if (!number(index, value) || !(value >= low && value <= high) || value != std::trunc(value)) {
      char range[80];
      std::snprintf(range, sizeof range, "an integer from %lld to %lld", static_cast<long long>(low),
                    static_cast<long long>(high));
      reject(name, range);
      return 0;
    }
    return value;
  }

  const Napi::CallbackInfo& info_;
  bool failed_ = false;
};

}  // namespace hearsay::binding
