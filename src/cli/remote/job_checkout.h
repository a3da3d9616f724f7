// What a CI job tells a master about its own checkout. It travels in a header, which older masters
// ignore.
#pragma once

#include <optional>
#include <string>

#include "model/config/inventory.h"
#include "ops/commands/roll_out.h"
#include "serve/api/command_runner.h"

namespace cctl::cli {

// `inventory` may lack the service.
std::string describeJobCheckout(const Inventory& inventory, const ServiceName& name,
                                const std::optional<ops::GitCommit>& source,
                                const ops::ProcfileUse& procfile);

// In the master: takes all of that, the job's settings and its token's rights into the request.
[[nodiscard]] Result<void> adoptJobCheckout(const serve::CommandCall& call,
                                            ops::DeployRequest& request);

}  // namespace cctl::cli
