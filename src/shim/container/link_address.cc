#include "shim/container/link_address.h"

#include <fmt/format.h>

#include <charconv>
#include <cstdint>

#include "base/digest.h"

namespace cctl::shim {

std::string linkAddress(std::string_view service, std::optional<int> instance, int attempt) {
  constexpr uint32_t kOwnNetworks = 213;  // see layout.h
  const std::string digest =
      sha256Hex(fmt::format("{}/{}/{}", service, instance.value_or(-1), attempt));
  uint32_t bits = 0;
  std::from_chars(digest.data(), digest.data() + 8, bits, 16);
  const uint32_t second = 128 + bits % 127;
  // Some programs refuse an address that ends in 0 or 255.
  return fmt::format("10.{}.{}.{}", second < kOwnNetworks ? second : second + 1, bits / 127 % 256,
                     1 + bits / 127 / 256 % 254);
}

}  // namespace cctl::shim
