// A stand-in for OpenSSL without any secrecy. It touches every byte that OpenSSL would, so that the sanitizers see a
// wrong bound or a use of a freed context.
#pragma once

#include <algorithm>
#include <cstring>

#include "../io/aes_gcm.hpp"

struct evp_cipher_st {
  int key_bytes;
};
struct evp_cipher_ctx_st {
  uint8_t sum = 0;
  uint8_t tag[16] = {};
  bool encrypts = false;
};

namespace {
constexpr evp_cipher_st kCiphers[] = {{16}, {24}, {32}};
}

extern "C" {
const evp_cipher_st* EVP_aes_128_gcm() { return &kCiphers[0]; }
const evp_cipher_st* EVP_aes_192_gcm() { return &kCiphers[1]; }
const evp_cipher_st* EVP_aes_256_gcm() { return &kCiphers[2]; }
evp_cipher_ctx_st* EVP_CIPHER_CTX_new() { return new evp_cipher_ctx_st(); }
void EVP_CIPHER_CTX_free(evp_cipher_ctx_st* context) { delete context; }
void ERR_clear_error() {}

int EVP_CIPHER_CTX_ctrl(evp_cipher_ctx_st* context, int, int length, void* data) {
  if (context->encrypts) {
    std::memset(data, context->sum, static_cast<size_t>(length));
  } else {
    std::memcpy(context->tag, data, static_cast<size_t>(length));
  }
  return 1;
}

int EVP_CipherInit_ex(evp_cipher_ctx_st* context, const evp_cipher_st* cipher, void*, const uint8_t* key,
                      const uint8_t* nonce, int encrypts) {
  if (key == nullptr && context->encrypts != (encrypts == 1)) return 0;
  *context = {.encrypts = encrypts == 1};
  for (int i = 0; key != nullptr && i < cipher->key_bytes; i++) context->sum ^= key[i];
  for (int i = 0; nonce != nullptr && i < 12; i++) context->sum ^= nonce[i];
  return 1;
}

int EVP_CipherUpdate(evp_cipher_ctx_st* context, uint8_t* out, int*, const uint8_t* in, int length) {
  for (int i = 0; i < length; i++) {
    const uint8_t other = static_cast<uint8_t>(~in[i]);
    context->sum ^= context->encrypts && out != nullptr ? other : in[i];
    if (out != nullptr) out[i] = other;
  }
  return 1;
}

int EVP_CipherFinal_ex(evp_cipher_ctx_st* context, uint8_t*, int*) {
  return context->encrypts || std::count(context->tag, context->tag + 16, context->sum) == 16;
}
}
