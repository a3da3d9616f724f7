// Alerts and views on hosts: pushing them, and asking whether proxies are up to date.
#pragma once

#include "ops/checkout/checkout.h"
#include "ops/core/operation.h"
#include "protocol/host_settings.h"

namespace cctl::ops {

// Gives the hosts that are connected what the inventory wants of their shims beside services: the
// programs of `alerts`, and `views`. A shim that has them already does nothing. A warning for each
// that did not take them: they never fail an operation.
void pushHostSettings(Operation& operation, const std::vector<HostName>& hosts,
                      CheckoutUse use = CheckoutUse::kIfCurrent);

// What of them these hosts have not as the inventory wants it: "alerts", "views". A host that
// cannot tell is left out.
std::map<HostName, std::vector<std::string>> settingsBehind(
    Operation& operation, const std::vector<HostConnection*>& hosts,
    CheckoutUse use = CheckoutUse::kIfCurrent);
// The same, and with an empty list each host that cannot tell, or has a view that a push would
// retry.
std::map<HostName, std::vector<std::string>> settingsToPush(
    Operation& operation, const std::vector<HostConnection*>& hosts,
    CheckoutUse use = CheckoutUse::kIfCurrent);
std::vector<std::string> settingsBehind(const Inventory& inventory, const HostName& host,
                                        const protocol::SettingsReply& has);

// By host, why its views of the service may still send their readers to
// what was before the last change. Those being written are waited for, and so are, for `patience`,
// those that failed: they are tried again. Hosts that are out of reach are left out.
constexpr Millis kViewTries{5'000};
std::map<HostName, std::string> staleViews(Operation& operation, const ServiceName& service,
                                           const CancelToken* cancel, Millis patience = kViewTries);
// The same of those whose readers could not be told of the next change.
std::map<HostName, std::string> brokenViews(Operation& operation, const ServiceName& service,
                                            const CancelToken* cancel);

// The views that these hosts cannot write, and why. Those being written are waited for a while.
std::map<HostName, std::vector<std::string>> failingViews(
    Operation& operation, const std::vector<HostConnection*>& hosts);

}  // namespace cctl::ops
