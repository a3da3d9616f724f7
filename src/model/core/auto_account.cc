#include "model/core/auto_account.h"

#include <fmt/format.h>

#include "base/digest.h"
#include "model/core/container.h"

namespace cctl {

// useradd(8) allows 32 characters.
std::string autoAccount(std::string_view cluster, std::string_view application) {
  return fmt::format("cc-{:.20}-{:.8}", application,
                     sha256Hex(fmt::format("{}/{}", cluster, application)));
}

uint32_t autoId(std::string_view application) {
  const std::string user = containerUser(kAutoUser, application);
  return parseAccountId(user.substr(0, user.find(':'))).value_or(0);
}

bool isAutoId(uint32_t id) { return id >= 1'900'000'000 && id < 2'000'000'000; }

}  // namespace cctl
