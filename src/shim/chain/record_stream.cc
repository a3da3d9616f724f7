#include "shim/chain/record_stream.h"

#include <nettle/hkdf.h>
#include <nettle/hmac.h>
#include <nettle/memops.h>

#include <array>
#include <utility>

namespace cctl::shim {
namespace {

constexpr std::string_view kChainMagic = "clusterctl-chain 1\n";
constexpr size_t kRecordLengthSize = 2;

const uint8_t* bytesOf(std::string_view text) {
  return reinterpret_cast<const uint8_t*>(text.data());
}

// Makes room for `size` more bytes at the end of `text`.
uint8_t* extend(std::string& text, size_t size) {
  text.resize(text.size() + size);
  return reinterpret_cast<uint8_t*>(text.data() + text.size() - size);
}

std::string encodeBigEndian(uint64_t value, size_t size) {
  std::string bytes(size, '\0');
  for (; size > 0 && value != 0; value >>= 8U) bytes[--size] = static_cast<char>(value & 0xffU);
  return bytes;
}

std::array<uint8_t, AES256_KEY_SIZE> hkdfSha256(std::string_view salt, std::string_view secret,
                                                std::string_view info) {
  nettle_hash_update_func* const update = [](void* mac, size_t size, const uint8_t* bytes) {
    hmac_sha256_update(static_cast<hmac_sha256_ctx*>(mac), size, bytes);
  };
  nettle_hash_digest_func* const digest = [](void* mac, size_t size, uint8_t* bytes) {
    hmac_sha256_digest(static_cast<hmac_sha256_ctx*>(mac), size, bytes);
  };
  hmac_sha256_ctx hmac{};
  std::array<uint8_t, SHA256_DIGEST_SIZE> extracted{};
  hmac_sha256_set_key(&hmac, salt.size(), bytesOf(salt));
  hkdf_extract(&hmac, update, digest, extracted.size(), secret.size(), bytesOf(secret),
               extracted.data());
  std::array<uint8_t, AES256_KEY_SIZE> key{};
  hmac_sha256_set_key(&hmac, extracted.size(), extracted.data());
  hkdf_expand(&hmac, update, digest, extracted.size(), info.size(), bytesOf(info), key.size(),
              key.data());
  return key;
}

}  // namespace

std::string encodeChainOffset(uint64_t offset) { return encodeBigEndian(offset, kChainOffsetSize); }

uint64_t decodeBigEndian(std::string_view bytes) {
  uint64_t value = 0;
  for (const char byte : bytes) value = value << 8U | static_cast<uint8_t>(byte);
  return value;
}

RecordStream::RecordStream(End end, ChainSecret secret, std::string nonce)
    : output(std::string(kChainMagic) + nonce),
      end_(end),
      secret_(std::move(secret)),
      nonce_(std::move(nonce)) {}

void RecordStream::Direction::beginRecord(std::string_view length) {
  const std::string counter = encodeBigEndian(records, GCM_IV_SIZE);
  gcm_aes256_set_iv(&cipher, counter.size(), bytesOf(counter));
  gcm_aes256_update(&cipher, length.size(), bytesOf(length));
}

void RecordStream::deriveKeys(std::string_view peer_nonce) {
  const bool is_sender = end_ == End::kSender;
  const std::string peer(peer_nonce);
  const std::string salt = is_sender ? nonce_ + peer : peer + nonce_;
  const auto set_key = [&](Direction& direction, const char* label) {
    const auto key = hkdfSha256(salt, secret_.key, label + secret_.pack_sha256);
    gcm_aes256_set_key(&direction.cipher, key.data());
  };
  set_key(is_sender ? out_ : in_, "sender ");
  set_key(is_sender ? in_ : out_, "receiver ");
  is_keyed_ = true;
}

Result<void> RecordStream::feed(std::string_view bytes, std::string& content) {
  input_ += bytes;
  std::string_view rest = input_;
  if (!is_keyed_) {
    if (!kChainMagic.starts_with(rest.substr(0, kChainMagic.size())))
      return fail(Code::kCorrupt, "another program answers there");
    if (rest.size() < kChainMagic.size() + kChainNonceSize) return {};
    deriveKeys(rest.substr(kChainMagic.size(), kChainNonceSize));
    rest.remove_prefix(kChainMagic.size() + kChainNonceSize);
  }
  while (rest.size() >= kRecordLengthSize) {
    const std::string_view length = rest.substr(0, kRecordLengthSize);
    const size_t size = decodeBigEndian(length);
    if (end_ == End::kSender ? size != kChainOffsetSize || isProven() : size > kChainRecordSize)
      return fail(Code::kCorrupt, "a record has a wrong length");
    if (rest.size() < length.size() + size + GCM_DIGEST_SIZE) break;
    rest.remove_prefix(length.size());
    in_.beginRecord(length);
    gcm_aes256_decrypt(&in_.cipher, size, extend(content, size), bytesOf(rest));
    std::array<uint8_t, GCM_DIGEST_SIZE> tag{};
    gcm_aes256_digest(&in_.cipher, tag.size(), tag.data());
    if (memeql_sec(tag.data(), rest.data() + size, tag.size()) == 0) {
      content.resize(content.size() - size);
      return fail(Code::kCorrupt, "a record was changed, or has another key");
    }
    ++in_.records;
    rest.remove_prefix(size + tag.size());
  }
  input_.erase(0, input_.size() - rest.size());
  return {};
}

void RecordStream::seal(std::string_view content) {
  do {
    const std::string_view part = content.substr(0, kChainRecordSize);
    const std::string length = encodeBigEndian(part.size(), kRecordLengthSize);
    output += length;
    out_.beginRecord(length);
    gcm_aes256_encrypt(&out_.cipher, part.size(), extend(output, part.size()), bytesOf(part));
    gcm_aes256_digest(&out_.cipher, GCM_DIGEST_SIZE, extend(output, GCM_DIGEST_SIZE));
    ++out_.records;
    content.remove_prefix(part.size());
  } while (!content.empty());
}

}  // namespace cctl::shim
