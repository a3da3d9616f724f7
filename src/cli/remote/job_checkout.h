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
                                const std::optional<ops::GitCommit>& source);

// In the master: takes the commit and the manifest's digest into the request.
void adoptJobCheckout(const std::string& text, ops::DeployRequest& request);

}  // namespace cctl::cli
