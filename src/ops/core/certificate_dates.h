// When a certificate is valid.
#pragma once

#include <string>

#include "base/clock.h"
#include "base/result.h"

namespace cctl::ops {

struct CertificateValidity {
  WallTime not_before{};
  WallTime not_after{};
};
// Of the first certificate in a PEM text. kBadInput if it has none.
[[nodiscard]] Result<CertificateValidity> validityOfCertificate(const std::string& pem);

}  // namespace cctl::ops
