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

bool matchesUser(std::string_view account, std::string_view user) {
  return account == user || (user == kAutoUser && isAutoAccount(account));
}

}  // namespace cctl
