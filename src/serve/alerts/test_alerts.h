// `alerts test`: sends a test alert from this machine, and from each installed master.
#pragma once

#include "ops/core/operation.h"

namespace cctl::serve {

struct TestDelivery {
  std::string target;  // its name
  HostName master;     // empty: this machine
  Result<void> sent;
};

// Also stores the secrets of the webhooks on the masters' hosts.
[[nodiscard]] Result<std::vector<TestDelivery>> sendTestAlerts(ops::Operation& operation);

}  // namespace cctl::serve
