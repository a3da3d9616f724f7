// Alerts and views on hosts: pushing them, and asking whether proxies are up to date.
#pragma once

#include "ops/checkout/checkout.h"
#include "ops/core/operation.h"
#include "protocol/host_settings.h"

namespace cctl::ops {

// Sends the inventory's `host_exec` alerts and `views` to these hosts, as far as they are
// connected. A shim that has them already does nothing. A host that fails causes only a warning.
void pushHostSettings(Operation& operation, const std::vector<HostName>& hosts,
                      CheckoutUse use = CheckoutUse::kIfCurrent);

// For each host, which of "alerts" and "views" differ from the inventory. A host that cannot tell
// is omitted.
std::map<HostName, std::vector<std::string>> settingsBehind(
    Operation& operation, const std::vector<HostConnection*>& hosts,
    CheckoutUse use = CheckoutUse::kIfCurrent);
// Like settingsBehind(). It also has an empty list for each host that cannot tell, or that has a
// failed view which a push would retry.
std::map<HostName, std::vector<std::string>> settingsToPush(
    Operation& operation, const std::vector<HostConnection*>& hosts,
    CheckoutUse use = CheckoutUse::kIfCurrent);
std::vector<std::string> settingsBehind(const Inventory& inventory, const HostName& host,
                                        const protocol::SettingsReply& has);

// For each host with an outdated view of the service, the reason. It waits for views that are being
// written, and up to `patience` for failed ones, which the shim retries. Unreachable hosts are
// omitted.
constexpr Millis kViewTries{5'000};
std::map<HostName, std::string> staleViews(Operation& operation, const ServiceName& service,
                                           const CancelToken* cancel, Millis patience = kViewTries);
// For each host with a view of the service that could not follow the next change, the reason.
std::map<HostName, std::string> brokenViews(Operation& operation, const ServiceName& service,
                                            const CancelToken* cancel);

// The views that these hosts cannot write, and why. It waits briefly for those that are being
// written.
std::map<HostName, std::vector<std::string>> failingViews(
    Operation& operation, const std::vector<HostConnection*>& hosts);

// Tells those of the hosts that do not know it yet that the cluster runs this release.
[[nodiscard]] Result<void> pushClusterRelease(Operation& operation,
                                              const std::vector<HostName>& hosts);

}  // namespace cctl::ops
