// UdpSocket: io::UdpSocket on the event loop of its own environment. Linux only.
//
//   new UdpSocket(ip, port, bufferBytes, onEvents)   throws an Error with the system's code (EADDRINUSE...)
//   port() -> number
//   receive(ring) -> count, or -errno                 descriptors and slots, src/core/transport/udp-layout.ts
//   send(memory, count) -> failed * 65536 + taken
//   errors(ring) -> count of refusals
//   watch(writable) -> 0 or -errno                    true: call onEvents when sending is possible
//   keepHeartbeats(memory, rows, packetBytes, firstIp)   runs a heartbeat table on a timer and on received datagrams
//   keepProbes(memory)                                lets the fast path handle indirect pings, with this memory
//   planHeartbeats()                                  sets that timer again
//   useTable(row, table)                              lets the fast path use this member table for a heartbeat row
//   useSeal(cipher, header, label, nonces)            tells the fast path how datagrams are sealed
//                                                     (NativeUdpSocket in src/core/transport/native.ts)
//   addLeasePing(ip, port, start, cell), startLeasePings(firstMs, everyMs, offsetMs, seed), stopLeasePings()
//   ref(), unref(), kernelDrops()
//   close()                                           onEvents(kEventClosed) follows when it is done
//
// onEvents(bits) is called once per readiness event. The bits are: 1 readable, 2 writable, 8 ICMP refusals are waiting,
// 16 closed, 32 broken, 64 the heartbeat table has raised an alarm, 128 a datagram that was handled on the fast path
// (io/receive_fast_path.hpp) has brought updates.
#pragma once

#include <napi.h>

#include <cstdint>
#include <cstring>
#include <memory>
#include <new>
#include <vector>

#include "../io/heartbeats.hpp"
#include "../io/udp_batch.hpp"
#include "aes_gcm.hpp"
#include "handle.hpp"
#include "member_table.hpp"
#include "uv.hpp"

namespace hearsay::binding {

class UdpSocket : public Handle<UdpSocket> {
 public:
  static constexpr uint32_t kClassId = class_id::udp_socket;
  static constexpr uint32_t kEventClosed = 16;
  static constexpr uint32_t kEventBroken = 32;
  static constexpr uint32_t kEventAlarm = 64;
  static constexpr uint32_t kEventUpdates = 128;

  explicit UdpSocket(const Napi::CallbackInfo& info) : Handle(info) {
    Args args(info);
    const auto ip = args.bytes(0, "ip");
    if (!args.failed() && ip.size() != 4 && ip.size() != 16) args.reject("ip", "4 or 16 bytes");
    const uint32_t port = args.u32(1, "port");
    if (port > 65535) args.reject("port", "at most 65535");
    const uint32_t buffer_bytes = args.u32(2, "bufferBytes");
    if (buffer_bytes > (1u << 30)) args.reject("bufferBytes", "at most 1 GiB");
    if (!args.failed() && !info[3].IsFunction()) args.reject("onEvents", "a function");
    if (args.failed() || info.Env().IsExceptionPending()) return;
    state_ = State::open(info.Env(), this, ip, static_cast<uint16_t>(port), static_cast<int>(buffer_bytes), info[3]);
  }

  ~UdpSocket() override {
    if (state_ != nullptr) state_->orphan();
  }

  Napi::Value port(const Napi::CallbackInfo& info) {
    return number(info, state_ == nullptr ? 0 : state_->socket.port());
  }

  Napi::Value receive(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto ring = args.bytes(0, "ring");
    if (args.failed()) return {};
    if (!is_open()) return number(info, -EBADF);
    const int count = state_->socket.receive(ring);
    const double nack_ms = fast_path_ ? fast_path_->probes.due_ms() : 0;
    state_->heartbeats.take(ring, count, fast_path_.get());
    if (fast_path_ && fast_path_->probes.due_ms() < nack_ms) state_->plan();
    return number(info, count);
  }

  Napi::Value keep_heartbeats(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto memory = args.bytes(0, "memory");
    const uint32_t rows = args.u32(1, "rows");
    const uint32_t packet_bytes = args.u32(2, "packetBytes");
    const uint32_t first_ip = args.u32(3, "firstIp");
    if (args.failed() || !is_open()) return {};
    if (state_->heartbeats.is_attached() || !state_->heartbeats.attach(memory, rows, packet_bytes, first_ip)) {
      args.reject("memory", "the first heartbeat_table of this socket, with space for its rows");
      return {};
    }
    napi_create_reference(info.Env(), info[0], 1, &state_->heartbeat_table);
    state_->plan();
    return info.Env().Undefined();
  }

  Napi::Value keep_probes(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto memory = args.bytes(0, "memory");
    if (args.failed() || !is_open()) return {};
    if (fast_path().probes.is_attached() || !fast_path().probes.attach(memory, state_->heartbeats.rows())) {
      args.reject("memory", "the first for the probes of this socket, with the rows of its heartbeat_table");
      return {};
    }
    probe_memory_ = Napi::Persistent(info[0].As<Napi::Object>());
    return info.Env().Undefined();
  }

  Napi::Value use_table(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t row = args.u32(0, "row");
    if (args.failed() || !is_open()) return {};
    if (row >= state_->heartbeats.rows()) {
      args.reject("row", "a row of the heartbeat_table");
      return {};
    }
    tables_.resize(state_->heartbeats.rows());
    if (!tables_[row].set(info, 1, "table")) return {};
    fast_path().use_table(row, tables_[row]->kernel());
    return info.Env().Undefined();
  }

  Napi::Value use_seal(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto header = args.bytes(1, "header");
    const auto label = args.bytes(2, "label");
    const auto nonces = args.bytes(3, "nonces");
    if (args.failed()) return {};
    fast_path().forget_seal();
    nonces_ = Napi::Persistent(info[3].As<Napi::Object>());
    if (info[0].IsNull()) {
      fast_path().use_seal(nullptr, header, label, nonces);
    } else if (unwrap<AesGcm>(info.Env(), info[0], addon_data(info)) != nullptr && cipher_.set(info, 0, "cipher")) {
      fast_path().use_seal(cipher_->cipher(), header, label, nonces);
    }
    return info.Env().Undefined();
  }

  Napi::Value add_lease_ping(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto ip = args.bytes(0, "ip");
    if (!args.failed() && ip.size() != 4 && ip.size() != 16) args.reject("ip", "4 or 16 bytes");
    const uint32_t port = args.u32(1, "port");
    if (port > 65535) args.reject("port", "at most 65535");
    const auto start = args.bytes(2, "start");
    const auto cell = args.bytes(3, "cell");
    if (!args.failed() && (cell.size() != 8 || reinterpret_cast<uintptr_t>(cell.data()) % 8 != 0))
      args.reject("cell", "8 aligned bytes");
    if (args.failed()) return {};
    lease_cells_.push_back(Napi::Persistent(info[3].As<Napi::Object>()));
    fast_path().leases.add(ip, static_cast<uint16_t>(port), start, reinterpret_cast<int64_t*>(cell.data()));
    return info.Env().Undefined();
  }

  Napi::Value start_lease_pings(const Napi::CallbackInfo& info) {
    Args args(info);
    const double first_ms = args.f64(0, "firstMs");
    const uint32_t every_ms = args.u32(1, "everyMs");
    const double offset_ms = args.f64(2, "offsetMs");
    const uint32_t seed = args.u32(3, "seed");
    if (args.failed()) return {};
    fast_path().leases.start(first_ms, every_ms, offset_ms, seed);
    return plan_heartbeats(info);
  }

  Napi::Value stop_lease_pings(const Napi::CallbackInfo& info) {
    fast_path().leases.stop();
    lease_cells_.clear();
    return info.Env().Undefined();
  }

  Napi::Value plan_heartbeats(const Napi::CallbackInfo& info) {
    if (is_open() && state_->heartbeats.is_attached()) state_->plan();
    return info.Env().Undefined();
  }

  Napi::Value send(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto memory = args.bytes(0, "memory");
    const uint32_t count = args.u32(1, "count");
    if (args.failed()) return {};
    if (!is_open()) return number(info, 0);
    const auto sent = state_->socket.send(memory, count);
    return number(info, sent.failed * 65536.0 + sent.taken);
  }

  Napi::Value errors(const Napi::CallbackInfo& info) {
    Args args(info);
    const auto ring = args.bytes(0, "ring");
    if (args.failed()) return {};
    return number(info, is_open() ? state_->socket.errors(ring) : 0);
  }

  Napi::Value watch(const Napi::CallbackInfo& info) {
    Args args(info);
    const uint32_t writable = args.u32(0, "writable");
    if (args.failed()) return {};
    if (!is_open()) return number(info, -EBADF);
    state_->events = UV_READABLE | UV_PRIORITIZED | (writable != 0 ? UV_WRITABLE : 0);
    return number(info, uv_poll_start(state_->poll(), state_->events, &State::on_poll));
  }

  Napi::Value ref(const Napi::CallbackInfo& info) {
    if (is_open()) uv_ref(state_->handle());
    return info.Env().Undefined();
  }

  Napi::Value unref(const Napi::CallbackInfo& info) {
    if (is_open()) uv_unref(state_->handle());
    return info.Env().Undefined();
  }

  Napi::Value kernel_drops(const Napi::CallbackInfo& info) {
    return number(info, is_open() ? state_->socket.kernel_drops() : 0);
  }

  Napi::Value close(const Napi::CallbackInfo& info) {
    if (state_ != nullptr) state_->begin_close();
    return info.Env().Undefined();
  }

 private:
  /// The data that the event loop uses. It must live until libuv has run the close callbacks of its handles, and by
  /// then the JavaScript object may be gone (collected, or its worker terminated). So it is allocated separately, and
  /// on_closed() frees it.
  struct State {
    io::UdpSocket socket;
    io::Heartbeats heartbeats{socket};
    uv_loop_s* loop = nullptr;
    napi_env env = nullptr;
    UdpSocket* owner = nullptr;
    napi_ref callback = nullptr;
    /// Keeps the memory of the heartbeat table alive.
    napi_ref heartbeat_table = nullptr;
    napi_async_cleanup_hook_handle hook = nullptr;
    void* memory = nullptr;
    uv_timer_t* timer = nullptr;
    int open_handles = 2;
    int events = 0;
    bool closing = false;
    /// The environment is shutting down, and JavaScript can no longer run.
    bool teardown = false;

    uv_poll_t* poll() const { return static_cast<uv_poll_t*>(memory); }
    uv_handle_t* handle() const { return reinterpret_cast<uv_handle_t*>(memory); }
    uv_handle_t* timer_handle() const { return reinterpret_cast<uv_handle_t*>(timer); }

    static State* open(napi_env env, UdpSocket* owner, std::span<const uint8_t> ip, uint16_t port, int buffer_bytes,
                       napi_value callback) {
      auto* state = new State();
      state->env = env;
      state->owner = owner;
      int status = state->socket.open(ip, port, buffer_bytes);
      if (status == 0 && napi_get_uv_event_loop(env, &state->loop) != napi_ok) status = -ENOTSUP;
      if (status == 0) {
        state->memory = ::operator new(uv_handle_size(UV_POLL));
        status = uv_poll_init(state->loop, state->poll(), state->socket.fd());
        if (status != 0) {
          ::operator delete(state->memory);
          state->memory = nullptr;
        }
      }
      if (status != 0) {
        delete state;
        napi_throw_error(env, uv_err_name(status), uv_strerror(status));
        return nullptr;
      }
      uv_handle_set_data(state->handle(), state);
      state->timer = static_cast<uv_timer_t*>(::operator new(uv_handle_size(UV_TIMER)));
      uv_timer_init(state->loop, state->timer);
      uv_handle_set_data(state->timer_handle(), state);
      uv_unref(state->timer_handle());
      napi_create_reference(env, callback, 1, &state->callback);
      // The cleanup hook must be an async one. A worker's event loop must have no open handle when it is destroyed, and
      // Node keeps running the loop until an async hook is removed. That gives our handles time to close.
      napi_add_async_cleanup_hook(env, &on_teardown, state, &state->hook);
      state->events = UV_READABLE | UV_PRIORITIZED;
      uv_poll_start(state->poll(), state->events, &on_poll);
      return state;
    }

    /// Call this when the JavaScript object is gone.
    void orphan() {
      owner = nullptr;
      begin_close();
    }

    void begin_close() {
      if (closing) return;
      closing = true;
      uv_poll_stop(poll());
      uv_close(handle(), &on_closed);
      uv_close(timer_handle(), &on_closed);
    }

    void plan() {
      uv_update_time(loop);
      // The loop's clock is rounded down, so without the extra ms the timer could fire too early.
      uv_timer_start(timer, &on_timer, heartbeats.wait_ms(owner->fast_path_.get()) + 1, 0);
    }

    void tend() {
      const bool is_alarm = heartbeats.tend(owner->fast_path_.get());
      plan();
      if (is_alarm) notify(kEventAlarm);
    }

    static void on_timer(uv_timer_t* timer) {
      static_cast<State*>(uv_handle_get_data(reinterpret_cast<uv_handle_t*>(timer)))->tend();
    }

    static void on_teardown(napi_async_cleanup_hook_handle, void* data) {
      auto* state = static_cast<State*>(data);
      state->teardown = true;
      state->begin_close();
    }

    static void on_closed(uv_handle_t* handle) {
      auto* state = static_cast<State*>(uv_handle_get_data(handle));
      if (--state->open_handles > 0) return;
      state->socket.close();
      if (state->owner != nullptr) state->owner->state_ = nullptr;
      if (!state->teardown) {
        if (state->owner != nullptr) state->notify(kEventClosed);
        napi_delete_reference(state->env, state->callback);
        if (state->heartbeat_table != nullptr) napi_delete_reference(state->env, state->heartbeat_table);
      }
      // Removing the hook tells Node that our cleanup is done. (At teardown, Node itself frees the references above.)
      napi_remove_async_cleanup_hook(state->hook);
      ::operator delete(state->memory);
      ::operator delete(state->timer);
      delete state;
    }

    static void on_poll(uv_poll_t* poll, int status, int ready) {
      auto* state = static_cast<State*>(uv_handle_get_data(reinterpret_cast<uv_handle_t*>(poll)));
      if (state->closing) return;
      if (status >= 0) {
        // Try to handle the next datagram without JavaScript. If more are waiting, the event loop reports the socket as
        // readable again.
        //
        // If the datagram was handled here, tend() below sets the heartbeat timer again, because a received heartbeat
        // postpones the deadline for the next one.
        const io::Outcome outcome =
            ready == UV_READABLE ? state->heartbeats.take_next(state->owner->fast_path_.get()) : io::Outcome::passed_on;
        if (outcome == io::Outcome::passed_on) {
          state->notify(static_cast<uint32_t>(ready));
          return;
        }
        state->tend();
        if (state->closing) return;
        if (outcome == io::Outcome::has_updates)
          state->notify(kEventUpdates);
        else if (state->heartbeats.has_burst())
          state->notify(UV_READABLE);
        return;
      }
      // libuv stops polling a descriptor that reports an error. On a datagram socket the error is an ICMP refusal or a
      // temporary fault of the network device, so restart polling. A broken descriptor makes the callback's receive
      // call fail. The restart makes no system call, and fails only if another handle polls the same descriptor.
      state->notify(UV_READABLE | UV_PRIORITIZED);
      if (state->closing) return;
      if (uv_poll_start(state->poll(), state->events, &on_poll) != 0) state->notify(kEventBroken);
    }

    void notify(uint32_t bits) {
      if (teardown) return;
      Napi::HandleScope scope(env);
      napi_value receiver = nullptr;
      napi_value function = nullptr;
      napi_value argument = nullptr;
      if (napi_get_global(env, &receiver) != napi_ok || napi_get_reference_value(env, callback, &function) != napi_ok ||
          function == nullptr || napi_create_uint32(env, bits, &argument) != napi_ok) {
        return;
      }
      // Without an async context, async hooks do not see this callback as a resource of its own. They can notice that
      // only with `thread: 'inline'`, and the application's listeners get their own context (outsideRequests()).
      if (napi_make_callback(env, nullptr, receiver, function, 1, &argument, nullptr) != napi_pending_exception) return;
      // The callback has thrown, and there is no JavaScript caller to catch the exception, so report it as uncaught.
      // While a worker is being terminated there is no exception to report.
      napi_value error = nullptr;
      if (napi_get_and_clear_last_exception(env, &error) == napi_ok) napi_fatal_exception(env, error);
    }
  };

  bool is_open() const { return state_ != nullptr && !state_->closing; }

  io::ReceiveFastPath& fast_path() {
    if (!fast_path_) fast_path_ = std::make_unique<io::ReceiveFastPath>();
    return *fast_path_;
  }

  State* state_ = nullptr;
  /// The fast path, and references that keep alive the objects that it uses. The references are released only when this
  /// UdpSocket is destroyed. That also closes the socket, so the fast path never uses a released object.
  std::unique_ptr<io::ReceiveFastPath> fast_path_;
  std::vector<HandleRef<MemberTable>> tables_;
  HandleRef<AesGcm> cipher_;
  Napi::ObjectReference nonces_;
  Napi::ObjectReference probe_memory_;
  std::vector<Napi::ObjectReference> lease_cells_;
};

inline void register_udp(Napi::Env env, AddonData& data, Napi::Object exports) {
  UdpSocket::define(
      env, data, exports, "UdpSocket",
      {UdpSocket::method<&UdpSocket::port>("port"), UdpSocket::method<&UdpSocket::receive>("receive"),
       UdpSocket::method<&UdpSocket::send>("send"), UdpSocket::method<&UdpSocket::errors>("errors"),
       UdpSocket::method<&UdpSocket::watch>("watch"), UdpSocket::method<&UdpSocket::ref>("ref"),
       UdpSocket::method<&UdpSocket::unref>("unref"), UdpSocket::method<&UdpSocket::kernel_drops>("kernelDrops"),
       UdpSocket::method<&UdpSocket::keep_heartbeats>("keepHeartbeats"),
       UdpSocket::method<&UdpSocket::keep_probes>("keepProbes"),
       UdpSocket::method<&UdpSocket::plan_heartbeats>("planHeartbeats"),
       UdpSocket::method<&UdpSocket::use_table>("useTable"), UdpSocket::method<&UdpSocket::use_seal>("useSeal"),
       UdpSocket::method<&UdpSocket::add_lease_ping>("addLeasePing"),
       UdpSocket::method<&UdpSocket::start_lease_pings>("startLeasePings"),
       UdpSocket::method<&UdpSocket::stop_lease_pings>("stopLeasePings"),
       UdpSocket::method<&UdpSocket::close>("close")});
}

}  // namespace hearsay::binding
