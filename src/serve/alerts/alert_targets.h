// Sends a message to a webhook, a program or sendmail.
#pragma once

#include "http/message.h"
#include "model/render/webhooks.h"
#include "ops/core/operation.h"
#include "serve/alerts/alert.h"

namespace cctl::serve {

// Identifies the rule's target across masters and edits of the inventory.
std::string targetKey(const LeaderAlert& rule);
// Whether there are targets beside the heartbeats, and all of them fail.
bool canAlertNobody(const Inventory& inventory, const AlertState& state);
// For logs. It has no part of a URL, which may be a secret.
std::string targetName(const LeaderAlert& rule);
// The same for a master, whose copy of cluster.yaml has other lines. `rule` is in `inventory`.
std::string targetName(const Inventory& inventory, const LeaderAlert& rule);

// kPlain for a program, for mail, and for a URL whose secret is missing.
WebhookKind targetKind(const LeaderAlert& rule, const SecretValues& secrets);

// The outcome of one message.
struct AlertDelivery {
  enum class Fault {
    kUnavailable,  // the target cannot take any message now
    kFailed,       // it has failed on this message, perhaps because of its content
    kRejected,     // it says that this message is invalid
  };
  Result<void> sent{};
  size_t count = 0;  // of the first alerts, for which the message had room
  Fault fault = Fault::kUnavailable;
  Millis retry_after{0};  // as the target has asked
};

// How long a target has asked to be left alone, with Retry-After. At most an hour.
Millis pauseAfter(const http::Headers& refusal, WallTime now);

// Sends one message, and blocks for at most 30 s. `secrets` has the values that a webhook needs.
AlertDelivery deliverAlerts(const LeaderAlert& rule, const std::string& cluster,
                            const std::vector<Alert>& alerts, const SecretValues& secrets,
                            const CancelToken* cancel);

// Once to each target. The results are by targetKey(). PagerDuty also gets the alert's end at once,
// because no master knows of the alert.
std::map<std::string, Result<void>> deliverToAll(const Inventory& inventory, const Alert& alert,
                                                 const SecretValues& secrets,
                                                 const CancelToken* cancel);

// Masters never run the source of a secret. They read the values of webhooks from their hosts.
[[nodiscard]] Result<SecretValues> resolveAlertSecrets(ops::Operation& operation);
[[nodiscard]] Result<void> storeAlertSecrets(ops::Operation& operation, const SecretValues& values);
[[nodiscard]] Result<SecretValues> loadAlertSecrets(ops::HostPool& hosts);
// From the files of the shim on this host; empty if it has none.
SecretValues readStoredAlertSecrets(const Inventory& inventory, const std::string& root);

}  // namespace cctl::serve
