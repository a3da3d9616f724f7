// Merges what a command sends into the masters' bundle. Pure.
#pragma once

#include "model/config/pinned_inputs.h"
#include "ops/checkout/checkout.h"
#include "ops/masters/bundle.h"

namespace cctl::ops {

struct BundleUpdate {
  const Inventory& checkout;
  Bundle own;  // all of the checkout
  FileFilter is_sent;
  // Those of cluster.yaml and the local files that the masters keep. The routes and all local files
  // go with cluster.yaml.
  std::set<std::string> kept;
};
// kRefused if the result is no valid inventory.
[[nodiscard]] Result<Bundle> mergeBundles(const Bundle& current, const BundleUpdate& update);

// `current` with one application as `merged` has it. Its templates become pins, so no other service
// gets them.
[[nodiscard]] Result<Bundle> withApplication(Bundle current, const Inventory& merged,
                                             const ServiceName& application, const Grants& grants);

// The names of the files that differ, such as "services/web.yaml".
std::vector<std::string> changesBetween(const Bundle& before, const Bundle& after);

}  // namespace cctl::ops
