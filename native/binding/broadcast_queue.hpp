#pragma once

#include <napi.h>

#include "../kernels/broadcast_queue.hpp"
#include "handle.hpp"
#include "member_table.hpp"

namespace hearsay::binding {

class BroadcastQueue : public KernelHandle<BroadcastQueue, kernels::BroadcastQueue> {
 public:
  static constexpr uint32_t kClassId = layout::kernel_id::broadcastQueue;

  explicit BroadcastQueue(const Napi::CallbackInfo& info) : KernelHandle(info) { set_arena(info); }

  /// (count: u32) -> number of items queued.
  Napi::Value enqueue(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t count = args.u32(0, "count");
    if (!args.failed() && count > kernel_.item_capacity()) args.reject("count", "at most the item capacity");
    if (args.failed()) return {};
    return number(info, kernel_.enqueue(count));
  }

  /// Queues gossip updates for the table's list of changes, starting at index `first`. Returns the index of the first
  /// change that was not processed. Arguments: (table: MemberTable, codec: Uint8Array of the packet codec's whole
  /// arena, first: u32, mayEvict: u32).
  Napi::Value relay(const Napi::CallbackInfo& info) {
    MemberTable* table = handle_arg<MemberTable>(info, 0, "table");
    if (table == nullptr) return {};
    Args args(info);
    const auto codec = args.bytes(1, "codec");
    const uint32_t first = args.u32(2, "first");
    const uint32_t may_evict = args.u32(3, "mayEvict");
    kernels::RecordView view;
    if (!args.failed() && !view.attach(codec.data(), codec.size())) args.reject("codec", "the arena of a packet codec");
    if (args.failed()) return {};
    return number(info, kernel_.relay(*table->kernel(), view, first, may_evict != 0));
  }

  /// (count: u32, transmitLimit: u32, userShare: u32) -> number of packets that are not empty.
  Napi::Value fill(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t count = args.u32(0, "count");
    const uint32_t transmit_limit = args.u32(1, "transmitLimit");
    const uint32_t user_share = args.u32(2, "userShare");
    if (!args.failed() && count > kernel_.request_capacity()) args.reject("count", "at most the request capacity");
    if (!args.failed() && user_share > 256) args.reject("userShare", "at most 256");
    if (args.failed()) return {};
    return number(info, kernel_.fill(count, transmit_limit, user_share));
  }

  /// (key: u32) -> void.
  Napi::Value invalidate(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t key = args.u32(0, "key");
    if (args.failed()) return {};
    kernel_.invalidate(key);
    return info.Env().Undefined();
  }

  /// (lane: u32, keep: u32) -> void.
  Napi::Value prune(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t lane = args.u32(0, "lane");
    const uint32_t keep = args.u32(1, "keep");
    if (!args.failed() && lane > layout::lane::user) args.reject("lane", "0 or 1");
    if (args.failed()) return {};
    kernel_.prune(lane, keep);
    return info.Env().Undefined();
  }
};

inline void register_broadcast_queue(Napi::Env env, AddonData& data, Napi::Object exports) {
  BroadcastQueue::define(
      env, data, exports, "BroadcastQueue",
      {BroadcastQueue::method<&BroadcastQueue::set_arena>("setArena"),
       BroadcastQueue::method<&BroadcastQueue::enqueue>("enqueue"),
       BroadcastQueue::method<&BroadcastQueue::relay>("relay"), BroadcastQueue::method<&BroadcastQueue::fill>("fill"),
       BroadcastQueue::method<&BroadcastQueue::invalidate>("invalidate"),
       BroadcastQueue::method<&BroadcastQueue::prune>("prune")});
}

}  // namespace hearsay::binding
