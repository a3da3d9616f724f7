// Sends a message to a webhook, a program or sendmail.
#pragma once

#include "ops/core/operation.h"
#include "serve/alerts/alert.h"

namespace cctl::serve {

// Identifies the rule's target across masters and edits of the inventory.
std::string targetKey(const LeaderAlert& rule);
// For logs. It has no part of a URL, which may be a secret.
std::string targetName(const LeaderAlert& rule);

// How many of the first alerts fit into one message. deliverAlerts() must get no more.
size_t countForOneMessage(const LeaderAlert& rule, const std::string& cluster,
                          const std::vector<Alert>& alerts, const SecretValues& secrets);

// Blocks for at most 30 s. `secrets` has the values that the URL of a webhook needs.
[[nodiscard]] Result<void> deliverAlerts(const LeaderAlert& rule, const std::string& cluster,
                                         const std::vector<Alert>& alerts,
                                         const SecretValues& secrets, const CancelToken* cancel);

// Once to each target. The results are by targetKey().
std::map<std::string, Result<void>> deliverToAll(const Inventory& inventory, const Alert& alert,
                                                 const SecretValues& secrets,
                                                 const CancelToken* cancel);

// Masters never run the source of a secret. They read the values of webhook URLs from their hosts.
[[nodiscard]] Result<SecretValues> resolveAlertSecrets(ops::Operation& operation);
[[nodiscard]] Result<void> storeAlertSecrets(ops::Operation& operation, const SecretValues& values);
[[nodiscard]] Result<SecretValues> loadAlertSecrets(ops::HostPool& hosts);
// From the files of the shim on this host; empty if it has none.
SecretValues readStoredAlertSecrets(const Inventory& inventory, const std::string& root);

}  // namespace cctl::serve
