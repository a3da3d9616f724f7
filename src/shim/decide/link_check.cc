#include "shim/decide/link_check.h"

#include "model/core/names.h"

namespace cctl::shim {

Result<void> checkLink(const protocol::Link& link) {
  CCTL_CHECK(parseServiceName(link.service));
  CCTL_CHECK(parseServiceName(link.target));
  if (link.name.empty() || link.port.empty() || link.instance.value_or(0) < 0 ||
      link.wait < Millis(1) || link.wait > std::chrono::hours(24))
    return fail(Code::kBadInput, "a link of {} to {} has an invalid name, port, instance or wait",
                link.service, link.target);
  if (constexpr int kMostClaims = 1'000'000'000;
      link.hasChosenPort() && (link.local_port < 1 || link.local_port > 65535 ||
                               link.port_claim < 0 || link.port_claim > kMostClaims))
    return fail(Code::kBadInput, "link {} of {} has an invalid local port", link.name,
                link.service);
  return {};
}

}  // namespace cctl::shim
