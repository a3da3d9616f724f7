// What both engines know about logins that wait for a person, or that a server turns away.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace cctl::ssh {

// For a touch of a key, an agent's prompt or a check in a browser. sshd's default LoginGraceTime is
// as long.
inline constexpr Millis kApprovalTime{120'000};

// Gets the link at which a server asks a person to approve the login.
using OnApprovalLink = std::function<void(const std::string&)>;

// The first https URL in a server's banner, or "".
inline std::string linkInBanner(std::string_view banner) {
  std::string link;
  for (size_t at = banner.find("https://"); at < banner.size(); ++at) {
    if (banner[at] <= ' ' || banner[at] > '~') break;
    link += banner[at];
  }
  return link;
}

// OpenSSH 9.8 and newer send this in place of their version.
inline constexpr std::string_view kPenaltyBanner = "Not allowed at this time";
inline constexpr char kPenaltyAdvice[] =
    "sshd turns this address away, after failed logins (PerSourcePenalties) or too many at once "
    "(MaxStartups). Stop whatever fails to log in from here and wait up to 10 minutes, or add the "
    "address to PerSourcePenaltyExemptList in the host's sshd_config";

inline constexpr char kKeyExchangeAdvice[] =
    "sshd offers no key exchange that this client has, as when it allows only post-quantum ones. "
    "Add curve25519-sha256 to KexAlgorithms in the host's sshd_config; installed masters need "
    "that, while commands can also use OpenSSH 9.9 or newer with `engine: auto`";

}  // namespace cctl::ssh
