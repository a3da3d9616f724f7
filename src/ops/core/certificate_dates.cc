#include "ops/core/certificate_dates.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <ctime>
#include <memory>

namespace cctl::ops {

Result<CertificateValidity> validityOfCertificate(const std::string& pem) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> in(
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
  const auto no_passphrase = [](char*, int, int, void*) { return -1; };
  const std::unique_ptr<X509, decltype(&X509_free)> leaf(
      PEM_read_bio_X509(in.get(), nullptr, no_passphrase, nullptr), X509_free);
  tm begin{};
  tm end{};
  if (leaf && ASN1_TIME_to_tm(X509_get0_notBefore(leaf.get()), &begin) == 1 &&
      ASN1_TIME_to_tm(X509_get0_notAfter(leaf.get()), &end) == 1)
    return CertificateValidity{WallTime(std::chrono::seconds(::timegm(&begin))),
                               WallTime(std::chrono::seconds(::timegm(&end)))};
  ERR_clear_error();
  return fail(Code::kBadInput, "the certificate {}",
              leaf ? "has an invalid date" : "is not in PEM");
}

}  // namespace cctl::ops
