// alerts, alerts test, alerts silence, alerts unsilence
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/text.h"
#include "base/typed_time.h"
#include "cli/command.h"
#include "cli/exit_codes.h"
#include "cli/processes.h"
#include "cli/terminal/escape.h"
#include "ops/core/cluster_time.h"
#include "ops/state/supervision.h"
#include "serve/alerts/alert_messages.h"
#include "serve/alerts/alert_targets.h"
#include "serve/alerts/test_alerts.h"
#include "serve/api/access.h"

namespace cctl::cli {
namespace {

Result<int> listAlerts(Context& context) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  const WallTime now = ops::clusterTime(*operation);
  CCTL_TRY(const serve::AlertState state, serve::readAlertState(operation->registers, now));
  CCTL_TRY(const auto silences, serve::readSilences(operation->registers, now));
  if (const auto masters = ops::readSupervision(operation->registers);
      masters && !masters->has_leader)
    context.progress().warning("", "no master leads, so alerts are neither raised nor resolved");
  const auto is_hidden = [&](const std::string& service) {
    return context.hasLimitedToken() &&
           !serve::mayReadService(*context.backend()->reader(), service, operation->inventory());
  };
  std::vector<serve::Alert> open;
  Table alerts({"SINCE", "EVENT", "ALERT"});
  for (const auto& [key, one] : state.open) {
    if (is_hidden(one.alert.service)) continue;
    open.push_back(one.alert);
    alerts.add({formatTime(one.alert.at), one.alert.event, one.alert.text});
  }
  Json silences_json = Json::array();
  Table silenced({"SILENCE", "UNTIL", "EVENT", "HOST", "SERVICE", "BY", "REASON"});
  const auto or_any = [](const std::string& text) { return text.empty() ? "any" : text; };
  for (const serve::Silence& one : silences) {
    if (is_hidden(one.service)) continue;
    silences_json.push_back(serve::silenceJson(one));
    silenced.add({one.id, formatTime(one.until), or_any(one.event), or_any(one.host),
                  or_any(one.service), one.by, one.reason});
  }
  context.printEither({{"format", 1},
                       {"alerts", serve::alertMessage("", open).at("alerts")},
                       {"silences", silences_json}},
                      (alerts.empty() ? "no alert is open\n" : alerts.text(context.painter())) +
                          (silenced.empty() ? "" : "\n" + silenced.text(context.painter())));
  return kExitOk;
}

Result<int> testAlerts(Context& context) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  std::set<std::string> targets;
  for (const LeaderAlert& rule : inventory->leader_alerts) targets.insert(serve::targetKey(rule));
  if (targets.empty())
    return fail(Code::kBadInput,
                "`alerts` in cluster.yaml has no `webhook`, `exec` or `email` target");
  if (context.globals().dry_run) {
    context.printDryRun("send a test alert to " + counted(targets.size(), "target"));
    return kExitOk;
  }
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const auto deliveries, serve::sendTestAlerts(*operation));
  Json results = Json::array(), of_masters = Json::array();
  std::string text;
  bool all_sent = true;
  for (const auto& [name, master, sent] : deliveries) {
    all_sent = all_sent && sent;
    Json result = {{"target", name}, {"error", sent ? Json() : Json(sent.error().message)}};
    if (!master.empty()) result["host"] = master.str();
    (master.empty() ? results : of_masters).push_back(std::move(result));
    text += printableLine(fmt::format("{}{}: {}", name,
                                      master.empty() ? "" : ", from the master on " + master.str(),
                                      sent ? "sent" : "failed: " + sent.error().message)) +
            "\n";
  }
  context.printEither({{"format", 1}, {"targets", results}, {"masters", of_masters}}, text);
  return all_sent ? kExitOk : kExitFailed;
}

Result<void> checkMatchers(Context& context, const serve::Silence& silence) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (!silence.event.empty() && !leaderEventFromName(silence.event))
    return fail(Code::kUsage,
                "--event: there is no event \"{}\"; see 'clusterctl help alerts silence'",
                silence.event);
  if (leaderEventFromName(silence.event) == LeaderEvent::kHeartbeat)
    return fail(Code::kUsage,
                "--event: a heartbeat cannot be silenced, because its absence raises the alarm; "
                "pause the dead man's switch itself");
  if (!silence.host.empty()) CCTL_CHECK(inventory->host(silence.host));
  return silence.service.empty() ? Result<void>()
                                 : context.checkKnown(ServiceName(silence.service));
}

Result<int> addSilence(Context& context, serve::Silence silence, const std::string& duration) {
  const Result<Millis> length = parseTypedDuration(duration);
  if (!length || *length <= Millis(0))
    return fail(Code::kUsage, "DURATION: \"{}\" is not a duration such as 30m or 2h", duration);
  CCTL_CHECK(checkMatchers(context, silence));
  CCTL_TRY(ops::Operation * operation, context.operation());
  const WallTime now = ops::clusterTime(*operation);
  silence.id = randomHex(4);
  silence.until = now + *length;
  silence.by = operation->identity.text();
  if (context.globals().dry_run) {
    context.printDryRun("silence the matching alerts until " + formatTime(silence.until));
    return kExitOk;
  }
  CCTL_CHECK(serve::updateSilences(operation->registers, now, [&](auto& all) -> Result<void> {
    std::erase_if(all, [&](const serve::Silence& one) { return one.id == silence.id; });
    all.push_back(silence);
    return {};
  }));
  Json json = serve::silenceJson(silence);
  json["format"] = 1;
  context.printEither(
      json, fmt::format("silence {} lasts until {}\n", silence.id, formatTime(silence.until)));
  return kExitOk;
}

Result<int> removeSilence(Context& context, const std::string& id) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  const auto remove = [&](std::vector<serve::Silence>& all) -> Result<void> {
    if (std::erase_if(all, [&](const serve::Silence& one) { return one.id == id; }) != 0) return {};
    return fail(Code::kNotFound, "there is no silence {}; 'clusterctl alerts' lists them", id);
  };
  if (context.globals().dry_run) {
    CCTL_TRY(auto all, serve::readSilences(operation->registers, ops::clusterTime(*operation)));
    CCTL_CHECK(remove(all));
    context.printDryRun("end the silence " + id);
    return kExitOk;
  }
  CCTL_CHECK(serve::updateSilences(operation->registers, ops::clusterTime(*operation), remove));
  context.printEither({{"format", 1}, {"id", id}}, fmt::format("silence {} has ended\n", id));
  return kExitOk;
}

Run defineSilence(CLI::App& app) {
  auto silence = std::make_shared<serve::Silence>();
  auto duration = std::make_shared<std::string>();
  app.add_option("DURATION", *duration)->required();
  app.add_option("--event", silence->event);
  app.add_option("--host", silence->host);
  app.add_option("--service", silence->service);
  app.add_option("--reason", silence->reason);
  return [=](Context& context) {
    return forEachProcess(context, silence->service, [&](const std::string& service) {
      serve::Silence own = *silence;
      own.service = service;
      return addSilence(context, own, *duration);
    });
  };
}

Run defineUnsilence(CLI::App& app) {
  auto id = std::make_shared<std::string>();
  app.add_option("ID", *id)->required();
  return [id](Context& context) { return removeSilence(context, *id); };
}

}  // namespace

std::vector<Command> alertCommands() {
  std::vector<Command> children = {
      {"test",
       "Send a test alert to every target",
       "",
       [](CLI::App&) -> Run { return testAlerts; },
       {}},
      looking({"silence", "Suppress matching alerts for some time", "", defineSilence, {}}),
      looking({"unsilence", "End a silence", "", defineUnsilence, {}})};
  return {looking({"alerts", "Show, test and silence the leader's alerts", "Masters",
                   [](CLI::App&) -> Run { return listAlerts; }, std::move(children)})};
}

}  // namespace cctl::cli
