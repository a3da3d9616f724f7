#include "serve/alerts/alert_messages.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/split.h"
#include "serve/alerts/pager_messages.h"

namespace cctl::serve {
namespace {

// Slack reads these three as markup, and a service's output must not be able to mention anybody.
std::string escapedForSlack(const std::string& text) {
  std::string escaped;
  for (const char c : text)
    escaped += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
  return escaped;
}

// Puts a zero-width space after each `mark`, for services that cannot escape a mention.
std::string withoutMentions(const std::string& text, char mark) {
  std::string safe;
  for (const char c : text) {
    safe += c;
    if (c == mark) safe += "\u200b";
  }
  return safe;
}

// A code block has no escapes, so a run of backquotes in the text is broken up with apostrophes.
std::string chatCodeBlock(std::string text) {
  for (size_t i = 1; i < text.size(); ++i)
    if (text[i] == '`' && text[i - 1] == '`') text[i] = '\'';
  return fmt::format("```\n{}\n```", text);
}

// For a receiver that reads markup, the lines of output are in a code block.
std::string textOfAlerts(const std::string& cluster, std::span<const Alert> alerts,
                         bool reads_markup) {
  std::string text;
  for (const Alert& alert : alerts) {
    text += fmt::format("{}[{}] {}{}: {}", text.empty() ? "" : "\n", cluster,
                        alert.resolved ? "resolved " : "", alert.event, alert.text);
    if (alert.lines.empty()) continue;
    text += "\n" + (reads_markup ? chatCodeBlock(fmt::format("{}", fmt::join(alert.lines, "\n")))
                                 : fmt::format("  | {}", fmt::join(alert.lines, "\n  | ")));
  }
  return text;
}

// Teams reads Markdown in a TextBlock, but not in a TextRun.
Json teamsAttachment(const std::string& text) {
  Json lines = Json::array();
  for (const std::string_view line : splitAt(text, "\n")) {
    if (line.empty()) continue;
    const Json run = {{"type", "TextRun"}, {"text", line}};
    lines.push_back({{"type", "RichTextBlock"}, {"inlines", Json::array({run})}});
  }
  const Json card = {{"$schema", "http://adaptivecards.io/schemas/adaptive-card.json"},
                     {"type", "AdaptiveCard"},
                     {"version", "1.2"},
                     {"body", lines}};
  return {{"contentType", "application/vnd.microsoft.card.adaptive"},
          {"contentUrl", nullptr},
          {"content", card}};
}

Json chatMessage(WebhookKind chat, const std::string& cluster, std::span<const Alert> alerts) {
  const std::string text = messageText(cluster, alerts);
  if (chat == WebhookKind::kDiscord)
    return {{"content", chatCodeBlock(text)}, {"allowed_mentions", {{"parse", Json::array()}}}};
  if (chat == WebhookKind::kGoogleChat)
    return {{"text", chatCodeBlock(withoutMentions(text, '<'))}};
  Json message = alertMessage(cluster, alerts);
  if (chat == WebhookKind::kDiscordAsSlack)
    message["text"] = withoutMentions(message.at("text").get<std::string>(), '@');
  // A workflow that reads the standard keys has the same kind of URL as one that posts a card.
  if (chat == WebhookKind::kTeams) {
    message["type"] = "message";
    message["attachments"] = Json::array({teamsAttachment(text)});
  }
  return message;
}

// Slack and Discord count characters, of which a text has no more than bytes.
bool fitsChat(WebhookKind chat, const Json& message) {
  const auto length = [&](const char* key) { return message.at(key).get<std::string>().size(); };
  switch (chat) {
    case WebhookKind::kPlain:
    case WebhookKind::kTeamsConnector:
    case WebhookKind::kAlertmanager:
    case WebhookKind::kPagerDuty:
      break;
    case WebhookKind::kSlack:
      return length("text") <= 40'000;
    case WebhookKind::kDiscord:
      return length("content") <= 2'000;
    case WebhookKind::kDiscordAsSlack:
      return length("text") <= 2'000;
    case WebhookKind::kTeams:
      return dumpJson(message).size() <= 28'000;
    case WebhookKind::kGoogleChat:
      return dumpJson(message).size() <= 32'000;
  }
  return true;
}

// Without `wait`, Discord also reports success for a message that it does not save.
std::string withConfirmation(std::string url) {
  url.resize(std::min(url.size(), url.find('#')));
  if (url.contains("?wait=") || url.contains("&wait=")) return url;
  return fmt::format("{}{}wait=true", url, !url.contains('?') ? '?' : '&');
}

}  // namespace

std::string messageText(const std::string& cluster, std::span<const Alert> alerts) {
  return textOfAlerts(cluster, alerts, /*reads_markup=*/false);
}

Json alertMessage(const std::string& cluster, std::span<const Alert> alerts) {
  Json list = Json::array();
  for (const Alert& alert : alerts) {
    list.push_back({{"id", alert.id},
                    {"status", alert.resolved ? "resolved" : "firing"},
                    {"event", alert.event},
                    {"severity", alert.severity()},
                    {"host", alert.host.empty() ? Json() : Json(alert.host)},
                    {"service", alert.service.empty() ? Json() : Json(alert.service)},
                    {"text", alert.text},
                    {"at", formatTime(alert.at)}});
    if (!alert.lines.empty()) list.back()["lines"] = alert.lines;
  }
  return {{"format", 1},
          {"cluster", cluster},
          {"text", escapedForSlack(textOfAlerts(cluster, alerts, /*reads_markup=*/true))},
          {"alerts", list}};
}

WebhookPost webhookPost(const Webhook& webhook, const std::string& cluster,
                        std::span<const Alert> alerts, WallTime now) {
  const std::string& url = webhook.url;
  const WebhookKind kind = webhook.kind();
  if (kind == WebhookKind::kAlertmanager)
    return {url, dumpJson(alertmanagerMessage(cluster, alerts, now)), alerts.size()};
  if (kind == WebhookKind::kPagerDuty)
    return {url, dumpJson(pagerDutyEvent(cluster, webhook.routing_key, alerts.front())), 1};
  std::vector<Alert> taken(alerts.begin(), alerts.end());
  const auto fits = [&] { return fitsChat(kind, chatMessage(kind, cluster, taken)); };
  while (taken.size() > 1 && !fits()) taken.pop_back();
  while (!fits() && !taken.front().lines.empty())
    taken.front().lines.erase(taken.front().lines.begin());
  // Escapes can make even a single alert too long.
  while (!fits() && !taken.front().text.empty())
    taken.front().text.resize(taken.front().text.size() * 3 / 4);
  return {.url = kind == WebhookKind::kDiscord ? withConfirmation(url) : url,
          .body = dumpJson(chatMessage(kind, cluster, taken)),
          .count = taken.size()};
}

}  // namespace cctl::serve
