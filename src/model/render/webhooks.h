// A webhook with its secrets filled in, and the kind of receiver behind it. Pure.
#pragma once

#include <string>
#include <string_view>

#include "model/config/inventory.h"
#include "model/render/render.h"

namespace cctl {

enum class WebhookKind {
  kPlain,
  kSlack,
  kDiscord,
  kDiscordAsSlack,
  kTeams,
  kTeamsConnector,  // the older kind, which shows the plain message
  kGoogleChat,
  kAlertmanager,
  kPagerDuty,
};

// A pager keeps each alert open until it is told of its end.
inline bool isPager(WebhookKind kind) {
  return kind == WebhookKind::kAlertmanager || kind == WebhookKind::kPagerDuty;
}

struct Webhook {
  std::string url{};          // without the credentials
  std::string credentials{};  // "USER:PASSWORD", decoded; empty if the URL has none
  std::string routing_key{};

  WebhookKind kind() const;
};

// Takes "USER:PASSWORD@" out of the URL. It does not validate the rest.
Webhook splitWebhookUrl(std::string_view url);

// kBadInput if a value is missing or the result is not an HTTP(S) URL. The error shows no value.
[[nodiscard]] Result<Webhook> renderWebhook(const WebhookTarget& target,
                                            const SecretValues& values);

}  // namespace cctl
