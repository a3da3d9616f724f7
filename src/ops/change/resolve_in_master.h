// A master deploys from its own copy of the inventory, which can be older than an operator's
// decision, and older than the job that asks for the deploy.
#pragma once

#include "ops/change/wanted.h"
#include "ops/checkout/job_checkout.h"

namespace cctl::ops {

// Drops the processes that were retired, and gives the others the deployed settings where those are
// newer. kRefused if no process remains, or if a hook would be skipped.
[[nodiscard]] Result<void> heedOperators(Operation& operation, const ServiceName& name,
                                         const JobCheckout& job,
                                         std::vector<WantedService>& processes);

// For a job that sends no settings. With `--version-only`, kStalePlan if its code may need a
// setting that it would not get.
[[nodiscard]] Result<void> checkJobManifest(Operation& operation, const ServiceName& name,
                                            const JobCheckout& job,
                                            const std::vector<WantedService>& processes);

}  // namespace cctl::ops
