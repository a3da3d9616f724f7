// The encryption of one connection between two hosts of a chain (PROTOCOL.md). It does no I/O.
//
// Each end first sends a greeting with 32 fresh random bytes. From those, the chain's key and the
// pack's digest, both derive one AES-256-GCM key for each direction. All that follows are records.
// The receiver's only record is its offset, and proves that it has the key.
#pragma once

#include <nettle/gcm.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl::shim {

constexpr size_t kChainRecordSize = 16U << 10U;  // the most content of one record
constexpr size_t kChainNonceSize = 32;

struct ChainSecret {
  std::string key;
  std::string pack_sha256;
};

class RecordStream {
 public:
  enum class End { kSender, kReceiver };

  // `nonce` is kChainNonceSize random bytes, new for each connection. The greeting is in `output`.
  RecordStream(End end, ChainSecret secret, std::string nonce);

  // Takes bytes of the peer, and appends the content of each complete record to `content`. After an
  // error, which is kCorrupt, the connection must be closed.
  [[nodiscard]] Result<void> feed(std::string_view bytes, std::string& content);
  // Whether the peer's greeting has come, so that seal() may be called.
  bool isKeyed() const { return is_keyed_; }
  // Whether a record of the peer has been verified.
  bool isProven() const { return in_.records > 0; }
  // Appends `content` to `output`, in at least one record.
  void seal(std::string_view content);

  std::string output;  // the caller sends and erases it

 private:
  struct Direction {
    gcm_aes256_ctx cipher{};
    uint64_t records = 0;
    void beginRecord(std::string_view length);
  };
  void deriveKeys(std::string_view peer_nonce);

  End end_;
  ChainSecret secret_;
  std::string nonce_;
  bool is_keyed_ = false;
  Direction in_;
  Direction out_;
  std::string input_;  // an incomplete greeting or record
};

// The content of the receiver's record.
constexpr size_t kChainOffsetSize = 8;
std::string encodeChainOffset(uint64_t offset);
uint64_t decodeBigEndian(std::string_view bytes);

}  // namespace cctl::shim
