#include "model/core/auto_account.h"

#include <fmt/format.h>

#include <charconv>
#include "base/digest.h"
#include "model/core/container.h"

namespace cctl {

// useradd(8) allows 32 characters.
std::string autoAccount(std::string_view cluster, std::string_view application) {
  return fmt::format("cc-{:.20}-{:.8}", application,
                     sha256Hex(fmt::format("{}/{}", cluster, application)));
}

// Below the IDs of containers, and above those that systemd reserves for user namespaces.
uint32_t preferredIdOf(std::string_view account) {
  uint32_t hash = 0;
  const std::string digest = sha256Hex(account);
  std::from_chars(digest.data(), digest.data() + 8, hash, 16);
  return 1'880'000'000 + hash % 20'000'000;
}

uint32_t autoId(std::string_view application) {
  const std::string user = containerUser(kAutoUser, application);
  return parseAccountId(user.substr(0, user.find(':'))).value_or(0);
}

bool isAutoId(uint32_t id) { return id >= 1'900'000'000 && id < 2'000'000'000; }

}  // namespace cctl
