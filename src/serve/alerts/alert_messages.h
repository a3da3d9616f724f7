// The messages that carry alerts: plain text, the standard JSON, and those of chat services. Pure.
#pragma once

#include <span>

#include "model/render/webhooks.h"
#include "serve/alerts/alert.h"

namespace cctl::serve {

std::string messageText(const std::string& cluster, std::span<const Alert> alerts);

// {"format", "cluster", "text", "alerts": [...]}
Json alertMessage(const std::string& cluster, std::span<const Alert> alerts);

struct WebhookPost {
  std::string url;
  std::string body;
  size_t count = 0;  // of the alerts in it
};
// The request that the webhook's service expects. It has the first alert, and as many of the
// following ones as that service accepts in one message.
WebhookPost webhookPost(const Webhook& webhook, const std::string& cluster,
                        std::span<const Alert> alerts, WallTime now);

}  // namespace cctl::serve
