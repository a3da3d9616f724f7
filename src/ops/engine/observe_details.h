// Adds renderings, staging, routes and host settings to a snapshot. It changes nothing.
#pragma once

#include "ops/checkout/checkout.h"
#include "ops/core/operation.h"
#include "ops/core/snapshot.h"
#include "ops/ingress/ingress_record.h"

namespace cctl::ops {

struct DetailScope {
  std::optional<Reaction> renderings{};
  bool awaits_acceptance = false;  // of the endpoints by instances that have refused them before
  std::vector<HostName> candidates{};      // for a failover
  const IngressRecord* ingress = nullptr;  // to compare routes and proxies with
  std::vector<HostName> settings{};
  CheckoutUse settings_use = CheckoutUse::kIfCurrent;

  bool needsManifest() const { return renderings || !candidates.empty() || ingress != nullptr; }
};

// Renderings and proxies are observed on the hosts that `snapshot` has.
[[nodiscard]] Result<Details> observeDetails(Operation& operation, const Snapshot& snapshot,
                                             const Manifest& manifest, const DetailScope& scope);

}  // namespace cctl::ops
