// Decides whether a master deploys the settings that a CI job has sent. The rules are:
//
// 1. The job's commit says what runs, whatever was deployed or rolled back before.
// 2. Its manifest differs from the operators' only in templates and in the keys of job_keys.h.
// 3. Each process gets only the secrets and variables that an operator has given it.
// 4. The token could upload code for each process, without anybody's signature.
#pragma once

#include "ops/change/wanted.h"
#include "ops/checkout/job_checkout.h"

namespace cctl::ops {

// Gives the results of heedOperators() the job's settings. kStalePlan for rules 2 and 3, and
// kRefused for rule 4. `name` is the command's operand. It runs again under the lock.
[[nodiscard]] Result<void> admitJobSettings(Operation& operation, const ServiceName& name,
                                            const JobCheckout& job,
                                            std::vector<WantedService>& processes);

}  // namespace cctl::ops
