#pragma once

#include <napi.h>

#include "../kernels/member_table.hpp"
#include "../kernels/row_copier.hpp"
#include "handle.hpp"
#include "interner.hpp"

namespace hearsay::binding {

class MemberTable : public KernelHandle<MemberTable, kernels::MemberTable> {
 public:
  static constexpr uint32_t kClassId = layout::kernel_id::memberTable;

  /// (arena: Uint8Array, names: Interner, profiles: Interner)
  explicit MemberTable(const Napi::CallbackInfo& info) : KernelHandle(info) {
    if (info.Env().IsExceptionPending()) return;
    if (names_.set(info, 1, "names") && profiles_.set(info, 2, "profiles")) set_arena(info);
  }

  bool attach(uint8_t* data, size_t size) { return kernel_.attach(data, size, names_->kernel(), profiles_->kernel()); }

  /// (nowMs: f64, codec: Uint8Array of its whole arena, first: u32, count: u32, flags: u32) -> number of
  /// records that are done.
  Napi::Value merge(const Napi::CallbackInfo& info) {
    Args args(info);
    const double now_ms = args.f64(0, "nowMs");
    const auto [view, first, count] = records_of(args);
    const uint32_t flags = args.u32(4, "flags");
    if (args.failed()) return {};
    return number(info, kernel_.merge(now_ms, view, first, count, flags));
  }

  /// (nowMs: f64, codec: Uint8Array, first: u32, count: u32, ip: Uint8Array, port: u32) -> 1 when all records were
  /// merged, else 0.
  Napi::Value absorb(const Napi::CallbackInfo& info) {
    Args args(info);
    const double now_ms = args.f64(0, "nowMs");
    const auto [view, first, count] = records_of(args);
    const auto ip = args.bytes(4, "ip");
    const uint32_t port = args.u32(5, "port");
    if (args.failed()) return {};
    return number(info, kernel_.absorb(now_ms, view, first, count, ip, port));
  }

  /// (nowMs: f64, slot: i32, kind: u32, incarnation: u32, evidence: u32) -> number of resulting table changes.
  Napi::Value accuse(const Napi::CallbackInfo& info) {
    Args args(info);
    const double now_ms = args.f64(0, "nowMs");
    const int32_t slot = args.i32(1, "slot");
    const uint32_t kind = args.u32(2, "kind");
    const uint32_t incarnation = args.u32(3, "incarnation");
    const uint32_t evidence = args.u32(4, "evidence");
    if (args.failed()) return {};
    return number(info, kernel_.accuse(now_ms, static_cast<uint32_t>(slot), kind, incarnation, evidence));
  }

  /// (nowMs: f64, reapAfterMs: f64) -> slot, or -1.
  Napi::Value next_probe(const Napi::CallbackInfo& info) {
    Args args(info);
    const double now_ms = args.f64(0, "nowMs");
    const double reap_after_ms = args.f64(1, "reapAfterMs");
    if (args.failed()) return {};
    return number(info, kernel_.next_probe(now_ms, reap_after_ms));
  }

  /// (ext: u32, nowMs: f64) -> void.
  Napi::Value set_own_ext(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t ext = args.u32(0, "ext");
    const double now_ms = args.f64(1, "nowMs");
    if (args.failed()) return {};
    kernel_.set_own_ext(ext, now_ms);
    return info.Env().Undefined();
  }

  /// (slot: i32, ext: u32, nowMs: f64) -> 1 if the table has reported a change, else 0.
  Napi::Value note_ext(const Napi::CallbackInfo& info) {
    Args args(info);
    const int32_t slot = args.i32(0, "slot");
    const uint32_t ext = args.u32(1, "ext");
    const double now_ms = args.f64(2, "nowMs");
    if (args.failed()) return {};
    return number(info, kernel_.note_ext(static_cast<uint32_t>(slot), ext, now_ms));
  }

  /// (out: Uint8Array, at: u32, first: u32, count: u32) -> end offset, or -(length that `out` must have).
  Napi::Value encode_state(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto out = args.bytes(0, "out");
    const uint32_t at = args.u32(1, "at");
    const uint32_t first = args.u32(2, "first");
    const uint32_t count = args.u32(3, "count");
    if (args.failed()) return {};
    const uint64_t end = at + kernel_.state_size(first, count);
    if (end > out.size()) return number(info, -static_cast<double>(end));
    kernel_.encode_state(out.data() + at, first, count);
    return number(info, static_cast<double>(end));
  }

  /// (type: u32, slots: Int32Array, out: Int32Array, at: u32) -> end index, or -(length that `out` must
  /// have).
  Napi::Value copy_rows(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t type = args.u32(0, "type");
    const auto slots = args.words(1, "slots");
    const auto out = args.words(2, "out");
    const uint32_t at = args.u32(3, "at");
    if (args.failed()) return {};
    return number(info, static_cast<double>(kernels::copy_rows(kernel_, type, slots, out, at)));
  }

 private:
  struct Records {
    kernels::RecordView view;
    uint32_t first;
    uint32_t count;
  };

  /// Reads and validates the arguments `codec`, `first` and `count` (indexes 1 to 3).
  static Records records_of(Args& args) {
    const auto codec = args.bytes(1, "codec");
    const uint32_t first = args.u32(2, "first");
    const uint32_t count = args.u32(3, "count");
    kernels::RecordView view;
    if (!args.failed() && !view.attach(codec.data(), codec.size())) args.reject("codec", "the arena of a packet codec");
    if (!args.failed() && uint64_t{first} + count > view.capacity()) {
      args.reject("first + count", "at most the record capacity");
    }
    return {view, first, count};
  }

  HandleRef<Interner> names_;
  HandleRef<Interner> profiles_;
};

inline void register_member_table(Napi::Env env, AddonData& data, Napi::Object exports) {
  MemberTable::define(
      env, data, exports, "MemberTable",
      {MemberTable::method<&MemberTable::set_arena>("setArena"), MemberTable::method<&MemberTable::merge>("merge"),
       MemberTable::method<&MemberTable::accuse>("accuse"), MemberTable::method<&MemberTable::next_probe>("nextProbe"),
       MemberTable::method<&MemberTable::set_own_ext>("setOwnExt"),
       MemberTable::method<&MemberTable::note_ext>("noteExt"), MemberTable::method<&MemberTable::copy_rows>("copyRows"),
       MemberTable::method<&MemberTable::absorb>("absorb"),
       MemberTable::method<&MemberTable::encode_state>("encodeState")});
}

}  // namespace hearsay::binding
