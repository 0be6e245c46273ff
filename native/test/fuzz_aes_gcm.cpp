// Fuzz target of the calls into OpenSSL.

#include "fuzz.hpp"
#include "openssl_stand_in.hpp"

namespace {

using namespace hearsay;
using fuzz::Bytes;
using fuzz::require;

void run_one(const uint8_t* bytes, std::size_t length) {
  fuzz::Input input(bytes, length);
  io::AesGcm cipher;
  const bool has_key = cipher.set_key(input.take(input.u8() % 5 * 8));
  const Bytes aad = input.take(input.u8() % 32);
  Bytes other(input.u8());
  const Bytes before = input.take(input.u8());
  Bytes box = before;
  cipher.open(box, aad, other);
  require(cipher.seal(box, aad) == (has_key && box.size() >= 28), "exactly the boxes with room for a tag are sealed");
  if (!has_key || box.size() < 28) return;
  Bytes plain(box.size() - 28);
  require(cipher.open(box, aad, plain), "a sealed box opens");
  require(std::equal(plain.begin(), plain.end(), before.begin() + 12), "it contains the text");
  box[input.u8() % box.size()] ^= 1;
  require(!cipher.open(box, aad, plain), "a changed box does not open");
  cipher.wipe();
  require(!cipher.seal(box, aad), "a wiped key seals nothing");
}

}  // namespace

HEARSAY_FUZZ_TARGET(aes_gcm, run_one)
