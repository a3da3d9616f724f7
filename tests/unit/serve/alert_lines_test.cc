#include "serve/alerts/alert_lines.h"

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "serve/alerts/alert_messages.h"

namespace cctl::serve {
namespace {

TEST_CASE("alert lines: a target gets only those that one of its rules asks for") {
  Inventory inventory;
  const ExecTarget chat{{"/bin/chat"}}, pager{{"/bin/page"}};
  inventory.leader_alerts = {{.on = {LeaderEvent::kCrash}, .target = chat},
                             {.on = {LeaderEvent::kProblem}, .target = chat, .lines = 1},
                             {.on = {LeaderEvent::kCrashLoop}, .target = pager}};
  const auto linesFor = [&](size_t rule, const std::string& event) {
    std::vector<Alert> alerts = {{.event = event, .lines = {"first", "last"}}};
    limitLinesFor(inventory, inventory.leader_alerts.at(rule), alerts);
    return alerts.front().lines;
  };
  CHECK(linesFor(0, "crash").empty());
  CHECK(linesFor(0, "crash-loop") == std::vector<std::string>{"last"});
  CHECK(linesFor(2, "crash-loop").empty());
  inventory.leader_alerts[1].lines = 0;
  CHECK(linesToKeep(inventory, {"first"}).empty());
}

TEST_CASE("alert lines: every chat shows them as plain text, and drops the oldest to fit") {
  Alert alert{.event = "crash", .text = "exit 3", .lines = {"``` @here <!all>"}};
  const auto body = [&](const std::string& url) {
    return Json::parse(webhookPost({"https://" + url}, "c", std::vector{alert}, {}).body);
  };
  CHECK(body("hooks.slack.com/x")["text"] == "[c] crash: exit 3\n```\n`'` @here &lt;!all&gt;\n```");
  CHECK(body("discord.com/x/slack")["text"] ==
        "[c] crash: exit 3\n```\n`'` @\u200bhere &lt;!all&gt;\n```");
  CHECK(body("discord.com/x")["content"] == "```\n[c] crash: exit 3\n  | `'` @here <!all>\n```");
  CHECK(body("chat.googleapis.com/x")["text"] ==
        "```\n[c] crash: exit 3\n  | `'` @here <\u200b!all>\n```");
  CHECK(body("a.logic.azure.com/x")["attachments"][0]["content"]["body"][1]["inlines"][0] ==
        Json{{"type", "TextRun"}, {"text", "  | ``` @here <!all>"}});
  alert.lines.assign(13, std::string(300, 'x'));
  alert.lines.emplace_back("last");
  const auto content = body("discord.com/x")["content"].get<std::string>();
  CHECK(content.size() <= 2'000);
  CHECK(content.starts_with("```\n[c] crash: exit 3\n"));
  CHECK(content.ends_with("| last\n```"));
}

}  // namespace
}  // namespace cctl::serve
