#include "serve/alerts/alert_messages.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/split.h"
#include "base/url.h"

namespace cctl::serve {
namespace {

enum class Chat { kNone, kSlack, kDiscord, kDiscordAsSlack, kTeams, kGoogle };

// The older connectors of Teams, at webhook.office.com, show the standard message.
Chat chatAt(const Url& url) {
  const std::string host = "." + url.authority.host;
  const auto is_in = [&](const std::string& domain) {
    return host.ends_with("." + domain) || host.ends_with("." + domain + ".");
  };
  const std::string path = url.target.substr(0, url.target.find('?'));
  if (is_in("discord.com") || is_in("discordapp.com"))
    return path.ends_with("/slack") || path.ends_with("/slack/") ? Chat::kDiscordAsSlack
                                                                 : Chat::kDiscord;
  if (is_in("logic.azure.com") || is_in("logic.azure.us") || is_in("api.powerplatform.com"))
    return Chat::kTeams;
  if (is_in("chat.googleapis.com")) return Chat::kGoogle;
  return is_in("hooks.slack.com") ? Chat::kSlack : Chat::kNone;
}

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

Json chatMessage(Chat chat, const std::string& cluster, std::span<const Alert> alerts) {
  const std::string text = messageText(cluster, alerts);
  if (chat == Chat::kDiscord)
    return {{"content", chatCodeBlock(text)}, {"allowed_mentions", {{"parse", Json::array()}}}};
  if (chat == Chat::kGoogle) return {{"text", chatCodeBlock(withoutMentions(text, '<'))}};
  Json message = alertMessage(cluster, alerts);
  if (chat == Chat::kDiscordAsSlack)
    message["text"] = withoutMentions(message.at("text").get<std::string>(), '@');
  // A workflow that reads the standard keys has the same kind of URL as one that posts a card.
  if (chat == Chat::kTeams) {
    message["type"] = "message";
    message["attachments"] = Json::array({teamsAttachment(text)});
  }
  return message;
}

// Slack and Discord count characters, of which a text has no more than bytes.
bool fitsChat(Chat chat, const Json& message) {
  const auto length = [&](const char* key) { return message.at(key).get<std::string>().size(); };
  switch (chat) {
    case Chat::kNone:
      break;
    case Chat::kSlack:
      return length("text") <= 40'000;
    case Chat::kDiscord:
      return length("content") <= 2'000;
    case Chat::kDiscordAsSlack:
      return length("text") <= 2'000;
    case Chat::kTeams:
      return dumpJson(message).size() <= 28'000;
    case Chat::kGoogle:
      return dumpJson(message).size() <= 32'000;
  }
  return true;
}

// Without `wait`, Discord also reports success for a message that it does not save.
std::string withConfirmation(std::string url) {
  url.resize(std::min(url.size(), url.find('#')));
  if (url.find("?wait=") != std::string::npos || url.find("&wait=") != std::string::npos)
    return url;
  return fmt::format("{}{}wait=true", url, url.find('?') == std::string::npos ? '?' : '&');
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

WebhookPost webhookPost(const std::string& url, const std::string& cluster,
                        std::span<const Alert> alerts) {
  const Chat chat = chatAt(parseUrl(url).value_or(Url()));
  std::vector<Alert> taken(alerts.begin(), alerts.end());
  const auto fits = [&] { return fitsChat(chat, chatMessage(chat, cluster, taken)); };
  while (taken.size() > 1 && !fits()) taken.pop_back();
  while (!fits() && !taken.front().lines.empty())
    taken.front().lines.erase(taken.front().lines.begin());
  // Escapes can make even a single alert too long.
  while (!fits() && !taken.front().text.empty())
    taken.front().text.resize(taken.front().text.size() * 3 / 4);
  return {.url = chat == Chat::kDiscord ? withConfirmation(url) : url,
          .body = dumpJson(chatMessage(chat, cluster, taken)),
          .count = taken.size()};
}

}  // namespace cctl::serve
