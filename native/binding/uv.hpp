// The few libuv functions that we use, declared by hand. Node exports libuv and keeps its ABI within a major
// version, but node-api-headers does not contain uv.h, and we do not want to download headers for a build.
//
// This is safe for all of libuv 1.x. They are plain C functions with pointer and int arguments, and all exist
// since 1.19 (2017). The handle is opaque, and its size is read at run time (uv_handle_size). The numbers are
// enum values, to which 1.x can only append. When the headers are installed, the compiler checks all this.
#pragma once

#include <cstddef>
#include <cstdint>

#if __has_include(<uv.h>)
#include <uv.h>
static_assert(UV_POLL == 8 && UV_TIMER == 13 && UV_READABLE == 1 && UV_WRITABLE == 2 && UV_PRIORITIZED == 8);
#else
extern "C" {
struct uv_loop_s;
struct uv_handle_s;
struct uv_poll_s;
struct uv_timer_s;
using uv_loop_t = uv_loop_s;
using uv_handle_t = uv_handle_s;
using uv_poll_t = uv_poll_s;
using uv_timer_t = uv_timer_s;
enum uv_handle_type { UV_POLL = 8, UV_TIMER = 13 };
enum uv_poll_event { UV_READABLE = 1, UV_WRITABLE = 2, UV_PRIORITIZED = 8 };
using uv_poll_cb = void (*)(uv_poll_t* handle, int status, int events);
using uv_timer_cb = void (*)(uv_timer_t* handle);
using uv_close_cb = void (*)(uv_handle_t* handle);
size_t uv_handle_size(uv_handle_type type);
int uv_poll_init(uv_loop_t* loop, uv_poll_t* handle, int fd);
int uv_poll_start(uv_poll_t* handle, int events, uv_poll_cb callback);
int uv_poll_stop(uv_poll_t* handle);
int uv_timer_init(uv_loop_t* loop, uv_timer_t* handle);
int uv_timer_start(uv_timer_t* handle, uv_timer_cb callback, uint64_t timeout, uint64_t repeat);
void uv_update_time(uv_loop_t* loop);
void uv_close(uv_handle_t* handle, uv_close_cb callback);
void uv_ref(uv_handle_t* handle);
void uv_unref(uv_handle_t* handle);
void uv_handle_set_data(uv_handle_t* handle, void* data);
void* uv_handle_get_data(const uv_handle_t* handle);
const char* uv_err_name(int error);
const char* uv_strerror(int error);
}
#endif
