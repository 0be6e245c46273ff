// AES-GCM on the OpenSSL of the running process. Linux only.
//
// Node exports OpenSSL's functions. They are declared by hand, as in binding/uv.hpp. They are also declared as weak
// symbols, so in a runtime that lacks them their addresses are null, and the addon still loads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>

extern "C" {
struct evp_cipher_st;
struct evp_cipher_ctx_st;
#define HEARSAY_OPENSSL __attribute__((weak, visibility("default")))
HEARSAY_OPENSSL const evp_cipher_st* EVP_aes_128_gcm();
HEARSAY_OPENSSL const evp_cipher_st* EVP_aes_192_gcm();
HEARSAY_OPENSSL const evp_cipher_st* EVP_aes_256_gcm();
HEARSAY_OPENSSL evp_cipher_ctx_st* EVP_CIPHER_CTX_new();
HEARSAY_OPENSSL void EVP_CIPHER_CTX_free(evp_cipher_ctx_st* context);
HEARSAY_OPENSSL int EVP_CIPHER_CTX_ctrl(evp_cipher_ctx_st* context, int type, int length, void* data);
HEARSAY_OPENSSL int EVP_CipherInit_ex(evp_cipher_ctx_st* context, const evp_cipher_st* cipher, void* engine,
                                      const uint8_t* key, const uint8_t* nonce, int encrypts);
HEARSAY_OPENSSL int EVP_CipherUpdate(evp_cipher_ctx_st* context, uint8_t* out, int* written, const uint8_t* in,
                                     int length);
HEARSAY_OPENSSL int EVP_CipherFinal_ex(evp_cipher_ctx_st* context, uint8_t* out, int* written);
HEARSAY_OPENSSL void ERR_clear_error();
#undef HEARSAY_OPENSSL
}

namespace hearsay::io {

/// Encrypts and decrypts with one key. A *box* consists of a 12-byte nonce, the text, and a 16-byte tag.
class AesGcm {
 public:
  static constexpr size_t kNonceBytes = 12;
  static constexpr size_t kTagBytes = 16;

  static bool is_available() {
    return present(EVP_aes_128_gcm, EVP_aes_192_gcm, EVP_aes_256_gcm, EVP_CIPHER_CTX_new, EVP_CIPHER_CTX_free,
                   EVP_CIPHER_CTX_ctrl, EVP_CipherInit_ex, EVP_CipherUpdate, EVP_CipherFinal_ex, ERR_clear_error);
  }

  AesGcm() = default;
  AesGcm(const AesGcm&) = delete;
  AesGcm& operator=(const AesGcm&) = delete;
  ~AesGcm() { wipe(); }

  bool set_key(std::span<const uint8_t> key) {
    wipe();
    const size_t size = key.size();
    if (size != 16 && size != 24 && size != 32) return false;
    const evp_cipher_st* cipher = size == 16 ? EVP_aes_128_gcm() : size == 24 ? EVP_aes_192_gcm() : EVP_aes_256_gcm();
    const auto prepare = [&](int encrypts) {
      evp_cipher_ctx_st* context = contexts_[encrypts] = EVP_CIPHER_CTX_new();
      return context != nullptr && EVP_CipherInit_ex(context, cipher, nullptr, key.data(), nullptr, encrypts) == 1;
    };
    if (prepare(kOpen) && prepare(kSeal)) return true;
    wipe();
    return failed();
  }

  /// Erases the key by freeing the contexts, which makes OpenSSL overwrite it. All later operations fail.
  void wipe() {
    for (evp_cipher_ctx_st*& context : contexts_) {
      if (context != nullptr) EVP_CIPHER_CTX_free(context);
      context = nullptr;
    }
  }

  /// Encrypts in place. `box` holds nonce | text | tag: the text is replaced by its ciphertext, and the tag is written.
  bool seal(std::span<uint8_t> box, std::span<const uint8_t> aad) {
    if (box.size() < kNonceBytes + kTagBytes) return false;
    uint8_t* tag = box.last(kTagBytes).data();
    return (run(box, aad, box.data() + kNonceBytes, kSeal) && finish(kSeal) &&
            EVP_CIPHER_CTX_ctrl(contexts_[kSeal], kGetTag, kTagBytes, tag) == 1) ||
           failed();
  }

  /// Decrypts `box` (nonce | ciphertext | tag) into `plain`, which must be exactly as long as the ciphertext. If it
  /// returns false, the content of `plain` must not be used.
  bool open(std::span<const uint8_t> box, std::span<const uint8_t> aad, std::span<uint8_t> plain) {
    if (box.size() != kNonceBytes + plain.size() + kTagBytes) return false;
    // The const_cast is safe, because OpenSSL only reads the tag.
    auto* tag = const_cast<uint8_t*>(box.last(kTagBytes).data());
    return (run(box, aad, plain.data(), kOpen) && EVP_CIPHER_CTX_ctrl(contexts_[kOpen], kSetTag, kTagBytes, tag) == 1 &&
            finish(kOpen)) ||
           failed();
  }

 private:
  /// EVP_CTRL_AEAD_GET_TAG and EVP_CTRL_AEAD_SET_TAG.
  static constexpr int kGetTag = 0x10;
  static constexpr int kSetTag = 0x11;
  /// The directions, as EVP_CipherInit_ex() numbers them.
  static constexpr int kOpen = 0;
  static constexpr int kSeal = 1;

  template <typename... Functions>
  static bool present(Functions*... functions) {
    return ((functions != nullptr) && ...);
  }

  /// Clears OpenSSL's error queue and returns false. Node reads the same queue, and would take our errors for its own.
  static bool failed() {
    ERR_clear_error();
    return false;
  }

  bool run(std::span<const uint8_t> box, std::span<const uint8_t> aad, uint8_t* out, int encrypts) {
    evp_cipher_ctx_st* context = contexts_[encrypts];
    return context != nullptr && EVP_CipherInit_ex(context, nullptr, nullptr, nullptr, box.data(), encrypts) == 1 &&
           update(context, nullptr, aad) &&
           update(context, out, box.subspan(kNonceBytes, box.size() - kNonceBytes - kTagBytes));
  }

  /// Without `out`, the bytes are only authenticated.
  static bool update(evp_cipher_ctx_st* context, uint8_t* out, std::span<const uint8_t> in) {
    if (in.size() > size_t{std::numeric_limits<int>::max()}) return false;
    int written = 0;
    return in.empty() || EVP_CipherUpdate(context, out, &written, in.data(), static_cast<int>(in.size())) == 1;
  }

  bool finish(int encrypts) {
    uint8_t unused[kTagBytes];
    int written = 0;
    return EVP_CipherFinal_ex(contexts_[encrypts], unused, &written) == 1;
  }

  /// One context for each direction, because OpenSSL does not promise that a context can switch between encryption and
  /// decryption unless the key is set again.
  evp_cipher_ctx_st* contexts_[2] = {};
};

}  // namespace hearsay::io
