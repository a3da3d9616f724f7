// What a CI job tells a master about its own checkout. It travels in a header, which older masters
// ignore.
#pragma once

#include <optional>
#include <string>

#include "model/config/inventory.h"
#include "ops/commands/roll_out.h"

namespace cctl::cli {

// `inventory` may lack the service.
std::string describeJobCheckout(const Inventory& inventory, const ServiceName& name,
                                const std::optional<ops::GitCommit>& source,
                                const ops::ProcfileUse& procfile);

// In the master: takes all of that into the request.
void adoptJobCheckout(const std::string& text, ops::DeployRequest& request);

}  // namespace cctl::cli
