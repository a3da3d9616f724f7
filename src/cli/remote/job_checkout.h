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

// In the master: takes the commit into the request, and warns if the job has another manifest.
void adoptJobCheckout(const std::string& text, const Inventory& inventory,
                      ops::DeployRequest& request, ops::EventSink& events);

}  // namespace cctl::cli
