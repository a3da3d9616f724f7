// Keys, signatures and certificates, all as PEM text. No error quotes a key.
#pragma once

#include <string>
#include <string_view>

#include "base/clock.h"

namespace cctl::ops {

std::string base64Url(std::string_view bytes);

[[nodiscard]] Result<std::string> newPrivateKey();  // P-256

// These take a key from newPrivateKey().
[[nodiscard]] Result<std::string> publicJwk(const std::string& key);  // in the form of RFC 7638
[[nodiscard]] Result<std::string> jwkThumbprint(const std::string& key);
[[nodiscard]] Result<std::string> signEs256(const std::string& key, std::string_view text);
[[nodiscard]] Result<std::string> certificateRequest(const std::string& key,
                                                     const std::string& host);  // DER

// A certificate that never expires, followed by its new key.
[[nodiscard]] Result<std::string> newSelfSignedCertificate(std::string name);

// The key of an external account, which an authority hands out in base64url.
[[nodiscard]] Result<std::string> parseHmacKey(std::string text);
[[nodiscard]] Result<std::string> signHs256(const std::string& key, std::string text);

struct CertifiedKey {
  std::string pem;  // the chain, then the key
  WallTime not_before{};
  WallTime not_after{};
  bool has_chain = false;
  bool is_self_signed = false;
};
// kBadInput unless a TLS server can use the pair for this host name. It may have expired.
[[nodiscard]] Result<CertifiedKey> certifyKey(const std::string& chain, const std::string& key,
                                              const std::string& host);

}  // namespace cctl::ops
