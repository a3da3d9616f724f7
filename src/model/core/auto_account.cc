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

bool isAutoAccount(std::string_view name) {
  const size_t dash = name.find_last_not_of("0123456789abcdef");
  return name.starts_with("cc-") && dash > 3 && name[dash] == '-' && name.size() == dash + 9;
}

bool matchesUser(std::string_view account, std::string_view user) {
  return account == user || (user == kAutoUser && isAutoAccount(account));
}

}  // namespace cctl
