// The first certificate in one of an instance's secrets. The shim only reports it.
#pragma once

#include <string>

#include "base/clock.h"

namespace cctl::protocol {

struct SecretCertificate {
  std::string secret;  // its name
  WallTime not_before{};
  WallTime not_after{};
  bool operator==(const SecretCertificate&) const = default;
};

}  // namespace cctl::protocol
