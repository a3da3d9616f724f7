#include "cli/format/report.h"

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <set>

#include "cli/exit_codes.h"
#include "model/core/escape_sequences.h"
#include "model/core/node_set.h"
#include "model/core/signals.h"
#include "ops/core/host_errors.h"

namespace cctl::cli {

std::string exitText(const protocol::ExitReport& exit) {
  std::string text = exit.stopped_for.empty() ? "an exit that nobody saw" : "a stop";
  if (exit.exit_status) text = fmt::format("exit status {}", *exit.exit_status);
  if (exit.signal) text = fmt::format("signal {} ({})", *exit.signal, signalName(*exit.signal));
  if (exit.core) text += ", core dumped";
  if (exit.out_of_memory) text += ", out of memory";
  return exit.stopped_for.empty() ? text : text + ", by the shim: " + exit.stopped_for;
}

std::string failureText(const ops::InstanceFailure& failure) {
  using enum ops::InstanceFailure::Kind;
  // Below a rollback, a bare exit would seem to be that of the old process.
  const char* subject = failure.kind == kExitedAtStart ? "the new process failed: " : "";
  std::string text = fmt::format("{} on {}: {}{}\n", failure.id, failure.host, subject,
                                 printable(failure.problem));
  if (failure.kind != kNotReady && !failure.health_answer.empty())
    text += fmt::format("  last health check: {}\n", printable(failure.health_answer));
  if (!failure.exit) return text;
  if (failure.kind != kExitedAtStart) {
    protocol::ExitReport exit = *failure.exit;
    if (failure.kind == kNotReady) exit.stopped_for.clear();
    text += fmt::format("  ended with {} after {}\n", exitText(exit), humanDuration(exit.uptime));
  }
  if (failure.exit->last_lines.empty()) return text + "  the program wrote no output\n";
  text += "  last output:\n";
  for (const std::string& line : failure.exit->last_lines)
    text += "    " + printable(withoutEscapeSequences(line)) + "\n";
  return text;
}

std::string evidenceDirectory() {
  const char* state = std::getenv("XDG_STATE_HOME");
  if (state && *state == '/') return std::string(state) + "/clusterctl/evidence";
  const char* home = std::getenv("HOME");
  return home && *home ? std::string(home) + "/.local/state/clusterctl/evidence" : "";
}

std::string evidenceText(const ops::DeployOutcome& outcome) {
  std::string text;
  for (const std::string& path : outcome.evidence) text += fmt::format("evidence: {}\n", path);
  return text;
}

Json failureJson(const ops::InstanceFailure& failure) {
  return {{"instance", failure.id.text()},
          {"host", failure.host.str()},
          {"problem", failure.problem},
          {"health_answer", failure.health_answer},
          {"exit", failure.exit ? protocol::encode(*failure.exit) : Json()}};
}

void LeftOut::add(const ops::DeployOutcome& outcome) {
  failures.insert(failures.end(), outcome.failures.begin(), outcome.failures.end());
  hosts.insert(hosts.end(), outcome.skipped.begin(), outcome.skipped.end());
}

std::string leftAloneText(const std::vector<ops::InstanceFailure>& failures,
                          std::vector<HostName> skipped) {
  std::multiset<HostName> lost;
  for (const ops::InstanceFailure& failure : failures)
    if (failure.unreachable) lost.insert(failure.host);
  const auto renewed =
      static_cast<size_t>(std::ranges::count(failures, true, &ops::InstanceFailure::is_renewed));
  const size_t failed = failures.size() - lost.size() - renewed;
  std::string text = renewed > 0 ? fmt::format(", {} failed after the change", renewed) : "";
  if (failed > 0) text += fmt::format(", {} could not be changed", failed);
  if (!lost.empty())
    text += fmt::format(", {} unreachable on {}", lost.size(),
                        foldHosts(std::vector(lost.begin(), lost.end())));
  std::erase_if(skipped, [&](const HostName& host) { return lost.contains(host); });
  return skipped.empty() ? text : text + "; skipped: " + foldHosts(skipped);
}

std::string foldHosts(const std::vector<HostName>& hosts) { return foldNames(hosts); }

std::string foldHosts(const ops::HostErrors& errors) {
  std::vector<HostName> hosts;
  for (const auto& [host, error] : errors) hosts.push_back(host);
  return foldHosts(hosts);
}

namespace {

// A host that was reached and could not do it says so in another way.
bool wasReached(const Error& error) {
  switch (error.code) {
    case Code::kUnreachable:
    case Code::kTimeout:
    case Code::kCancelled:
      return false;
    default:
      return true;
  }
}

}  // namespace

void warnMissed(Context& context, const ops::HostErrors& missed) {
  ops::HostErrors unreached;
  for (const auto& [host, error] : missed) {
    if (error.code == Code::kNotFound) {  // no shim there, or none that answers
      context.progress().warning(host.str(), "did not receive the new endpoints: " + error.message);
      continue;
    }
    if (!wasReached(error)) {
      if (const auto pool = context.hosts(); !pool || (*pool)->isNews(host))
        unreached.emplace(host, error);
      continue;
    }
    const std::string_view mend = error.code == Code::kNoSpace
                                      ? "; make room on its disk, then run 'clusterctl sync'"
                                      : "; fix that, then run 'clusterctl sync'";
    context.progress().warning(
        host.str(), fmt::format("could not save the new endpoints: {}{}", error.message, mend));
  }
  if (unreached.empty()) return;
  context.progress().warning(foldHosts(unreached),
                             "did not receive the new endpoints: clients there may be sent to "
                             "stopped instances until the next command reaches the host");
  for (const auto& [host, error] : unreached)
    if (context.globals().verbose > 0) context.progress().step("", error.message);
}

Json withPropagation(const ops::Propagation& propagation, Json json) {
  Json& error = json.at("error");
  if (!error.is_null()) return json;
  if (!propagation.unfit.empty())
    error = fmt::format("these did not take the new endpoints of what they depend on: {}",
                        fmt::join(propagation.unfit, ", "));
  else if (!propagation.unpushed.empty())
    error = propagation.unpushed;
  else if (!propagation.stale_view.empty())
    error = propagation.stale_view;
  else if (const Json failures = json.value("failures", Json::array()); !failures.empty())
    error = fmt::format("{} on {}: {}", failures[0].value("instance", ""),
                        failures[0].value("host", ""), failures[0].value("problem", ""));
  else if (const Json skipped = json.value("skipped_hosts", Json::array()); !skipped.empty())
    error = "skipped: " + skipped[0].get<std::string>();
  return json;
}

Json idsJson(const std::vector<InstanceId>& ids) {
  Json json = Json::array();
  for (const InstanceId& id : ids) json.push_back(id.text());
  return json;
}

std::string portsText(const std::map<std::string, int>& ports) {
  std::string text;
  for (const auto& [name, number] : ports)
    text += fmt::format("{}{} {}", text.empty() ? "" : ", ", name, number);
  return text.empty() ? "-" : text;
}

}  // namespace cctl::cli
