#include "model/render/webhooks.h"

#include "base/url.h"
#include "model/render/secret_uses.h"

namespace cctl {

WebhookKind Webhook::kind() const {
  if (!routing_key.empty()) return WebhookKind::kPagerDuty;
  const Url parsed = parseUrl(url).value_or(Url());
  const std::string host = "." + parsed.authority.host;
  const auto is_in = [&](const std::string& domain) {
    return host.ends_with("." + domain) || host.ends_with("." + domain + ".");
  };
  std::string path = parsed.target.substr(0, parsed.target.find('?'));
  if (path.ends_with('/')) path.pop_back();
  if (path.ends_with("/api/v2/alerts")) return WebhookKind::kAlertmanager;
  if (is_in("discord.com") || is_in("discordapp.com"))
    return path.ends_with("/slack") ? WebhookKind::kDiscordAsSlack : WebhookKind::kDiscord;
  if (is_in("logic.azure.com") || is_in("logic.azure.us") || is_in("api.powerplatform.com"))
    return WebhookKind::kTeams;
  if (is_in("webhook.office.com")) return WebhookKind::kTeamsConnector;
  if (is_in("chat.googleapis.com")) return WebhookKind::kGoogleChat;
  return is_in("hooks.slack.com") ? WebhookKind::kSlack : WebhookKind::kPlain;
}

Webhook splitWebhookUrl(std::string_view url) {
  const size_t slashes = url.find("://");
  if (slashes == std::string_view::npos) return {.url = std::string(url)};
  const size_t begin = slashes + 3;
  const size_t at = url.substr(0, url.find_first_of("/?#", begin)).rfind('@');
  if (at == std::string_view::npos || at < begin) return {.url = std::string(url)};
  const std::string_view written = url.substr(begin, at - begin);
  std::string credentials = percentDecoded(written).value_or(std::string(written));
  if (!written.contains(':')) credentials += ':';
  return {.url = fmt::format("{}{}", url.substr(0, begin), url.substr(at + 1)),
          .credentials = std::move(credentials)};
}

Result<Webhook> renderWebhook(const WebhookTarget& target, const SecretValues& values) {
  Problems problems;
  const TemplateContext scope = TemplateValue::Object{{"secret", secretScope(values)}};
  const auto render = [&](const TemplateText& one) {
    return renderTemplate(one.text, one.where, scope, problems);
  };
  Webhook webhook = splitWebhookUrl(render(target.url));
  webhook.routing_key = render(target.routing_key);
  if (problems.empty() && !parseUrl(webhook.url))
    problems.add(target.url.where, "alerts.webhook: the value is not an http:// or https:// URL",
                 "check the secrets that it uses");
  if (problems.empty() && webhook.routing_key.empty() && !target.routing_key.text.empty())
    problems.add(target.routing_key.where, "alerts.webhook.routing_key: the value is empty",
                 "check the secrets that it uses");
  if (!problems.empty()) return fail(toError(problems.sorted()));
  return webhook;
}

}  // namespace cctl
