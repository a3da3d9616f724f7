#include "ops/acme/keys.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>

#include "base/base64.h"
#include "ops/core/certificate_dates.h"

namespace cctl::ops {
namespace {

// A command on HAProxy's socket must fit into its buffer of 16 KiB.
constexpr size_t kLargestCertifiedKey = 14'000;
constexpr int kP256Bytes = 32;

template <typename T, typename Free>
auto owned(T* pointer, Free release) {
  return std::unique_ptr<T, Free>(pointer, release);
}

unsigned char* bytesOf(std::string& text) { return reinterpret_cast<unsigned char*>(text.data()); }

std::unexpected<Error> cryptoError(std::string_view what) {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return fail(Code::kBadInput, "{}{}", what, reason == nullptr ? "" : fmt::format(" ({})", reason));
}

auto readerOf(const std::string& text) {
  return owned(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free);
}

std::string textIn(BIO* memory) {
  std::string text(BIO_ctrl_pending(memory), '\0');
  BIO_read(memory, text.data(), static_cast<int>(text.size()));
  return text;
}

// OpenSSL would otherwise ask the terminal.
int noPassphrase(char*, int, int, void*) { return -1; }

Result<std::shared_ptr<EVP_PKEY>> parsePrivateKey(const std::string& pem) {
  EVP_PKEY* key = PEM_read_bio_PrivateKey(readerOf(pem).get(), nullptr, noPassphrase, nullptr);
  if (key == nullptr) return cryptoError("the key is not an unencrypted private key in PEM");
  return std::shared_ptr<EVP_PKEY>(key, EVP_PKEY_free);
}

Result<std::string> pemOfKey(const EVP_PKEY* key) {
  const auto out = owned(BIO_new(BIO_s_mem()), BIO_free);
  if (key == nullptr ||
      PEM_write_bio_PrivateKey(out.get(), key, nullptr, nullptr, 0, nullptr, nullptr) != 1)
    return cryptoError("cannot make a private key");
  return textIn(out.get());
}

std::string fixedWidth(const BIGNUM* number) {
  std::string bytes(kP256Bytes, '\0');
  BN_bn2binpad(number, bytesOf(bytes), kP256Bytes);
  return bytes;
}

Result<std::string> coordinateOf(const EVP_PKEY* key, const char* name) {
  BIGNUM* number = nullptr;
  if (EVP_PKEY_get_bn_param(key, name, &number) != 1) return cryptoError("not a P-256 key");
  return base64Url(fixedWidth(owned(number, BN_free).get()));
}

}  // namespace

std::string base64Url(std::string_view bytes) {
  std::string text = base64Encode(bytes, false);
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return text;
}

Result<std::string> newPrivateKey() {
  return pemOfKey(owned(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free).get());
}

Result<std::string> publicJwk(const std::string& key) {
  CCTL_TRY(const auto parsed, parsePrivateKey(key));
  CCTL_TRY(const std::string x, coordinateOf(parsed.get(), OSSL_PKEY_PARAM_EC_PUB_X));
  CCTL_TRY(const std::string y, coordinateOf(parsed.get(), OSSL_PKEY_PARAM_EC_PUB_Y));
  return fmt::format(R"({{"crv":"P-256","kty":"EC","x":"{}","y":"{}"}})", x, y);
}

Result<std::string> jwkThumbprint(const std::string& key) {
  CCTL_TRY(std::string jwk, publicJwk(key));
  std::string digest(SHA256_DIGEST_LENGTH, '\0');
  SHA256(bytesOf(jwk), jwk.size(), bytesOf(digest));
  return base64Url(digest);
}

// JWS wants R and S side by side, not in DER (RFC 7518, section 3.4).
Result<std::string> signEs256(const std::string& key, std::string_view text) {
  CCTL_TRY(const auto parsed, parsePrivateKey(key));
  const auto context = owned(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  auto size = static_cast<size_t>(EVP_PKEY_get_size(parsed.get()));
  std::string der(size, '\0');
  if (EVP_DigestSignInit(context.get(), nullptr, EVP_sha256(), nullptr, parsed.get()) != 1 ||
      EVP_DigestSignUpdate(context.get(), text.data(), text.size()) != 1 ||
      EVP_DigestSignFinal(context.get(), bytesOf(der), &size) != 1)
    return cryptoError("cannot sign");
  const unsigned char* cursor = bytesOf(der);
  const auto signature =
      owned(d2i_ECDSA_SIG(nullptr, &cursor, static_cast<long>(size)), ECDSA_SIG_free);
  if (!signature) return cryptoError("not a P-256 key");
  return fixedWidth(ECDSA_SIG_get0_r(signature.get())) +
         fixedWidth(ECDSA_SIG_get0_s(signature.get()));
}

Result<std::string> parseHmacKey(std::string text) {
  text.erase(text.find_last_not_of("= \t\r\n") + 1);
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  text.append((4 - text.size() % 4) % 4, '=');
  if (const auto key = base64Decode(text); key && !key->empty()) return *key;
  return fail(Code::kBadInput, "the HMAC key is not base64url");
}

Result<std::string> signHs256(const std::string& key, std::string text) {
  std::string mac(SHA256_DIGEST_LENGTH, '\0');
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), bytesOf(text), text.size(),
           bytesOf(mac), nullptr) == nullptr)
    return cryptoError("cannot sign");
  return mac;
}

// The subject stays empty, because a common name has at most 64 characters.
Result<std::string> certificateRequest(const std::string& key, const std::string& host) {
  CCTL_TRY(const auto parsed, parsePrivateKey(key));
  const auto request = owned(X509_REQ_new(), X509_REQ_free);
  const auto name = owned(
      X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, ("critical,DNS:" + host).c_str()),
      X509_EXTENSION_free);
  const auto extensions = owned(sk_X509_EXTENSION_new_null(),
                                [](X509_EXTENSIONS* list) { sk_X509_EXTENSION_free(list); });
  const auto out = owned(BIO_new(BIO_s_mem()), BIO_free);
  if (!name || sk_X509_EXTENSION_push(extensions.get(), name.get()) <= 0 ||
      X509_REQ_add_extensions(request.get(), extensions.get()) != 1 ||
      X509_REQ_set_pubkey(request.get(), parsed.get()) != 1 ||
      X509_REQ_sign(request.get(), parsed.get(), EVP_sha256()) <= 0 ||
      i2d_X509_REQ_bio(out.get(), request.get()) != 1)
    return cryptoError("cannot make a certificate request");
  return textIn(out.get());
}

// Browsers reject two certificates with the same issuer and serial number.
Result<std::string> newSelfSignedCertificate(std::string name) {
  constexpr int kSerialBits = 127;
  CCTL_TRY(const std::string key, newPrivateKey());
  CCTL_TRY(const auto parsed, parsePrivateKey(key));
  const auto certificate = owned(X509_new(), X509_free);
  const auto serial = owned(BN_new(), BN_free);
  const auto out = owned(BIO_new(BIO_s_mem()), BIO_free);
  X509* const made = certificate.get();
  if (!certificate || !serial || X509_set_version(made, X509_VERSION_3) != 1 ||
      BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) != 1 ||
      BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made)) == nullptr ||
      X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_ASC, bytesOf(name), -1,
                                 -1, 0) != 1 ||
      X509_set_issuer_name(made, X509_get_subject_name(made)) != 1 ||
      ASN1_TIME_set_string_X509(X509_getm_notBefore(made), "20200101000000Z") != 1 ||
      ASN1_TIME_set_string_X509(X509_getm_notAfter(made), "99991231235959Z") != 1 ||
      X509_set_pubkey(made, parsed.get()) != 1 ||
      X509_sign(made, parsed.get(), EVP_sha256()) <= 0 || PEM_write_bio_X509(out.get(), made) != 1)
    return cryptoError("cannot make a certificate");
  return textIn(out.get()) + key;
}

// One certificate that HAProxy rejects would keep it from starting. The pair is therefore loaded
// as HAProxy does it, at the security level of common distributions.
Result<CertifiedKey> certifyKey(const std::string& chain, const std::string& key,
                                const std::string& host) {
  CCTL_TRY(const auto parsed, parsePrivateKey(key));
  const auto in = readerOf(chain);
  const auto next = [&] {
    return owned(PEM_read_bio_X509(in.get(), nullptr, noPassphrase, nullptr), X509_free);
  };
  const auto leaf = next();
  if (!leaf) return cryptoError("the certificate is not in PEM");
  if (X509_check_private_key(leaf.get(), parsed.get()) != 1)
    return cryptoError("the key does not belong to the first certificate");
  if (X509_check_host(leaf.get(), host.data(), host.size(), 0, nullptr) != 1)
    return fail(Code::kBadInput, "the certificate is not valid for {}", host);
  if ((X509_get_extended_key_usage(leaf.get()) & (XKU_SSL_SERVER | XKU_ANYEKU)) == 0)
    return fail(Code::kBadInput, "the certificate is not meant for a server");
  const auto server = owned(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  if (!server) return cryptoError("cannot check the certificate");
  SSL_CTX_set_security_level(server.get(), 2);
  const auto out = owned(BIO_new(BIO_s_mem()), BIO_free);
  if (SSL_CTX_use_certificate(server.get(), leaf.get()) != 1 ||
      PEM_write_bio_X509(out.get(), leaf.get()) != 1)
    return cryptoError("the certificate is unusable");
  while (const auto issuer = next())
    if (SSL_CTX_ctrl(server.get(), SSL_CTRL_CHAIN_CERT, 1, issuer.get()) != 1 ||
        PEM_write_bio_X509(out.get(), issuer.get()) != 1)
      return cryptoError("the certificate's chain is unusable");
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
    return cryptoError("the certificate's chain is damaged");
  ERR_clear_error();
  CCTL_TRY(const std::string key_pem, pemOfKey(parsed.get()));
  CertifiedKey certified{textIn(out.get()) + key_pem};
  if (certified.pem.size() > kLargestCertifiedKey)
    return fail(Code::kBadInput, "the chain and the key exceed {} bytes", kLargestCertifiedKey);
  STACK_OF(X509)* issuers = nullptr;
  SSL_CTX_ctrl(server.get(), SSL_CTRL_GET_CHAIN_CERTS, 0, &issuers);
  certified.has_chain = issuers != nullptr;
  certified.is_self_signed = X509_self_signed(leaf.get(), 0) == 1;
  CCTL_TRY(const CertificateValidity validity, validityOfCertificate(chain));
  certified.not_before = validity.not_before;
  certified.not_after = validity.not_after;
  return certified;
}

}  // namespace cctl::ops
