// status, top
#include <CLI/CLI.hpp>
#include <cmath>
#include <nlohmann/json.hpp>

#include "base/typed_time.h"
#include "cli/command.h"
#include "cli/commands/registry_etcd.h"
#include "cli/exit_codes.h"
#include "cli/format/capacity_text.h"
#include "cli/format/instance_status.h"
#include "cli/format/links_text.h"
#include "cli/format/outage_text.h"
#include "cli/format/problems_text.h"
#include "cli/format/report.h"
#include "cli/format/routes_text.h"
#include "cli/format/strict_status.h"
#include "cli/processes.h"
#include "cli/terminal/live.h"
#include "cli/terminal/output.h"
#include "cli/terminal/wrap.h"
#include "ops/advice/remedies.h"
#include "ops/core/contacts.h"
#include "ops/core/probe.h"
#include "ops/etcd/etcd_cluster.h"
#include "ops/queries/status_feed.h"
#include "ops/queries/status_snapshots.h"
#include "ops/teams/team_services.h"
#include "serve/api/access.h"
#include "serve/api/token_advice.h"
#include "serve/core/member_monitor.h"
#include "serve/core/observed_cluster.h"

namespace cctl::cli {
namespace {

// ---- status ----------------------------------------------------------------------------------

struct StatusView {
  std::vector<HostName> hosts;
  bool is_limited = false;  // to a part of the inventory
  std::map<HostName, Result<ops::HostReport>> reports;
  ops::WantedView wanted;
  serve::MemberFaults unusable_members;
  std::vector<serve::AlertView> alerts;
  serve::ClusterChecks checks;
  WallTime now{};
};

// The target of a limited token that has named none: it has no name, and the token's deployed
// services as its processes. Without a quorum, those are the ones in the master's inventory.
Result<Target> targetOfToken(Context& context) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  Target target;
  if (auto deployed = ops::deployedServices(context.backend()->registers()))
    target.processes = std::move(*deployed);
  else
    for (const auto& [name, manifest] : inventory->services) target.processes.push_back(name);
  std::erase_if(target.processes, [&](const ServiceName& name) {
    return !serve::mayReadService(*context.backend()->reader(), name.str(), *inventory);
  });
  return target;
}

bool isTargetOfToken(const std::optional<Target>& target) {
  return target && target->service.empty();
}

// Empty for an operator, and for a token without a team.
std::string teamOfReader(const Context& context) {
  return context.hasLimitedToken() ? context.backend()->reader()->limits.team : "";
}

// Whether a limited token may see it. Other kinds of host or cluster problem can name any service.
bool namesNoOtherService(const serve::ClusterProblem& problem) {
  using enum serve::ProblemKind;
  constexpr serve::ProblemKind kKinds[] = {kNoQuorum, kNoLeader, kBrake, kFailoverPaused, kHost};
  return !problem.service.empty() || std::ranges::contains(kKinds, problem.kind);
}

Result<StatusView> probeStatus(Context& context, const std::optional<Target>& target) {
  StatusView view;
  CCTL_TRY(view.hosts, context.limitedHosts());
  CCTL_TRY(ops::Operation * operation, context.operation());
  // JSON has the figures of every host.
  if (target && !context.json() && view.hosts.size() == operation->inventory().hosts.size())
    view.hosts = ops::connectForStatus(
        *operation, isTargetOfToken(target) ? target->processes : target->services());
  view.is_limited = view.hosts.size() < operation->inventory().hosts.size();
  operation->fleet.begin(operation->inventory().registry_hosts, ops::Need::kShim);
  operation->fleet.begin(view.hosts, ops::Need::kShim);
  ops::HostErrors errors;
  const auto connections = ops::connectedOf(operation->fleet, view.hosts, errors);
  view.reports = ops::probeAll(*operation, connections, target ? target->filter() : "");
  // For an application, hosts report the links of all services. A deploy token must not see them.
  for (auto& [host, report] : view.reports)
    if (report && target)
      std::erase_if(report->status.links, [&](const protocol::LinkStatus& link) {
        return !target->includes(ServiceName(link.service));
      });
  // The faults and the disks of a host can name any service too.
  for (auto& [host, report] : view.reports)
    if (report && context.hasLimitedToken()) {
      report->status.faults = {};
      report->status.disks.clear();
    }
  for (auto& [host, error] : errors) view.reports.emplace(host, fail(std::move(error)));
  view.wanted = ops::readWanted(*operation);
  ops::addDetails(*operation, view.reports, target ? &*target : nullptr, view.wanted);
  view.alerts = readOpenAlerts(*operation, view.wanted);
  if (!view.wanted.error && !target)
    view.checks = serve::runClusterChecks(*operation, view.reports);
  if (view.wanted.error || context.backend() != nullptr || view.is_limited || target) return view;
  if (operation->inventory().registry_engine == RegistryEngine::kEtcd) {
    CCTL_TRY(const ops::EtcdReport etcd, examineEtcd(context));
    view.unusable_members = serve::faultsOf(etcd);
  } else if (const auto members = context.registers().and_then(
                 [](auto* all) { return ops::examineRegistry(*all); })) {
    view.unusable_members = serve::faultsOf(*members);
  }
  return view;
}

// What runs of it is told to no client.
bool isRetired(const StatusView& view, const std::string& service) {
  const auto desired = view.wanted.desired.find(ServiceName(service));
  return desired != view.wanted.desired.end() &&
         !ops::retiredInPart(desired->first, desired->second).empty();
}

bool isHeld(const StatusView& view, const InstanceId& id) {
  return view.wanted.desired.at(id.service).held.contains(id.index);
}

ServiceRecords recordsOf(const StatusView& view, const std::string& service) {
  const auto desired = view.wanted.desired.find(ServiceName(service));
  if (view.wanted.error || desired == view.wanted.desired.end()) return {};
  const auto endpoints = view.wanted.endpoints.find(desired->first);
  return {&desired->second,
          endpoints != view.wanted.endpoints.end() ? &endpoints->second : nullptr};
}

// Of all its processes. An older shim reports only the main one.
uint64_t memoryOf(const protocol::InstanceStatus& s) { return std::max(s.rss, s.total_rss); }
Millis cpuOf(const protocol::InstanceStatus& s) { return std::max(s.cpu, s.total_cpu); }

Style styleOf(protocol::InstanceState state) {
  using S = protocol::InstanceState;
  if (state == S::kReady) return Style::kPlain;
  return state == S::kFailed || state == S::kBackoff ? Style::kBad : Style::kWarn;
}

// Both by the clock of the host.
std::string agoText(WallTime now, WallTime since) {
  if (since == WallTime{}) return "-";
  return humanDuration(std::max(Millis(0), now - since));
}

bool isShown(const protocol::InstanceStatus& status, const std::optional<Target>& target) {
  if (ops::isPastGeneration(status)) return false;
  return !target || target->covers({ServiceName(status.service), status.index});
}

struct ShownInstance {
  HostName host;
  std::string address;
  protocol::InstanceStatus status;
};

std::vector<ShownInstance> shownInstances(const StatusView& view,
                                          const std::optional<Target>& target) {
  std::vector<ShownInstance> shown;
  for (const auto& [host, report] : view.reports) {
    if (!report) continue;
    for (const protocol::InstanceStatus& status : report->instances)
      if (isShown(status, target)) shown.push_back({host, "", status});
  }
  std::sort(shown.begin(), shown.end(), [](const ShownInstance& a, const ShownInstance& b) {
    return std::tie(a.status.service, a.status.index, a.host, a.status.generation) <
           std::tie(b.status.service, b.status.index, b.host, b.status.generation);
  });
  return shown;
}

// Placed instances that no host shows.
std::vector<std::pair<std::string, std::string>> missingInstances(
    const StatusView& view, const std::vector<ShownInstance>& shown,
    const std::optional<Target>& target) {
  std::vector<std::pair<std::string, std::string>> missing;
  for (const auto& [service, desired] : view.wanted.desired) {
    for (const auto& [index, host] : desired.placement) {
      const InstanceId id{service, index};
      if (target && !target->covers(id)) continue;
      if (std::find(view.hosts.begin(), view.hosts.end(), HostName(host)) == view.hosts.end())
        continue;
      const bool seen = std::any_of(shown.begin(), shown.end(), [&](const ShownInstance& s) {
        return s.status.service == service.str() && s.status.index == index &&
               s.host == HostName(host);
      });
      if (!seen) missing.emplace_back(id.text(), host);
    }
  }
  return missing;
}

// Before the first deploy: no host has a shim, and there is no registry.
bool isUntouched(const StatusView& view) {
  return !view.is_limited &&
         std::all_of(view.reports.begin(), view.reports.end(), [](const auto& one) {
           return !one.second && ops::hasNoShim(one.second.error());
         });
}

OutageReport outagesOf(Context& context, const StatusView& view,
                       const std::optional<Target>& target) {
  std::set<HostName> unreachable;
  for (const auto& [host, report] : view.reports)
    if (!report && report.error().code == Code::kUnreachable) unreachable.insert(host);
  return outageReport(**context.inventory(), view.wanted.supervision, view.wanted.desired,
                      unreachable, target ? &*target : nullptr);
}

serve::ClusterProblems problemsOf(Context& context, const StatusView& view,
                                  const std::optional<Target>& target) {
  if (isUntouched(view)) return {};
  serve::ClusterProblems problems = serve::problemsOf(
      {**context.inventory(), view.reports, view.wanted, target ? &*target : nullptr,
       view.unusable_members, view.alerts, view.checks});
  std::erase_if(problems, [&](const serve::ClusterProblem& one) {
    return target && target->index && one.index && one.index != target->index;
  });
  if (isTargetOfToken(target) || !teamOfReader(context).empty())
    std::erase_if(problems, std::not_fn(namesNoOtherService));
  if (context.inMaster() && context.backend()->reader() != nullptr)
    serve::fitStepsToToken(*context.backend()->reader(), serve::AdviceReader::kCommandLine,
                           **context.inventory(), problems);
  return problems;
}

struct TeamQuota {
  std::string team;
  uint64_t used = 0;  // bytes
  uint64_t allowed = 0;
};

// A team's token sees its own, and a status of the whole cluster has all.
std::vector<TeamQuota> teamQuotasOf(Context& context, const StatusView& view,
                                    const std::optional<Target>& target) {
  const Inventory& inventory = **context.inventory();
  const auto count_instances = [&](const ServiceName& service) {
    const auto found = view.wanted.desired.find(service);
    return found != view.wanted.desired.end() ? found->second.placement.size() : 0;
  };
  std::vector<TeamQuota> quotas;
  for (const auto& [name, team] : inventory.teams)
    if (!view.wanted.error && (!target || name == teamOfReader(context)))
      quotas.push_back(
          {name, ops::usedMemoryOfTeam(inventory, team, count_instances), team.memory});
  return quotas;
}

std::string statusText(Context& context, const StatusView& view,
                       const std::optional<Target>& target) {
  const Painter& painter = context.painter();
  if (isUntouched(view))
    return fmt::format(
        "nothing runs yet: no shim is on {}; the first `clusterctl deploy` places them\n",
        foldHosts(view.hosts));
  const auto shown = shownInstances(view, target);
  Table table({"INSTANCE", "HOST", "VERSION", "STATE", "SINCE", "PID", "PORTS", "RESTARTS", "CPU",
               "MEMORY", "NOTE"},
              {"CPU", "PID", "MEMORY", "PORTS", "RESTARTS", "SINCE"});
  std::set<std::string> instances, ready, serving, idle;  // two generations are one
  for (const ShownInstance& one : shown) {
    const protocol::InstanceStatus& s = one.status;
    const std::string name = fmt::format("{}/{}", s.service, s.index);
    instances.insert(name);
    if (s.state == protocol::InstanceState::kReady && !isRetired(view, s.service))
      ready.insert(name);
    const std::optional<bool> serves = isServing(s, one.host, recordsOf(view, s.service));
    if (serves && ready.contains(name)) (*serves ? serving : idle).insert(name);
    table.add({name, one.host.str(), s.version, protocol::stateName(s.state),
               agoText(view.reports.at(one.host)->status.now, s.since),
               s.pid ? std::to_string(s.pid) : "-", portsText(s.ports), std::to_string(s.restarts),
               s.pid ? humanDuration(cpuOf(s)) : "-", s.pid ? humanSize(memoryOf(s)) : "-",
               instanceNote(s, one.host, recordsOf(view, s.service))},
              styleOf(s.state));
  }
  const auto missing = missingInstances(view, shown, target);
  for (const auto& [instance, host] : missing) {
    const bool is_known = view.reports.at(HostName(host)).has_value();
    const bool is_stopped = is_known && isHeld(view, *parseInstanceId(instance));
    table.add({instance, host, "-",
               is_stopped ? "stopped"
               : is_known ? "missing"
                          : "unknown",
               "-", "-", "-", "-", "-", "-", ""},
              is_stopped ? Style::kWarn : Style::kBad);
  }
  std::string text = table.empty() ? "" : table.text(painter);
  text += linksText(view.reports, painter, context.globals().verbose > 0);
  text += routesText(view.wanted.ingress, target, painter);
  const auto unreachable = static_cast<size_t>(
      std::ranges::count_if(view.reports, [](const auto& one) { return !one.second; }));
  const serve::ClusterProblems problems = problemsOf(context, view, target);
  text += wrapped(problemsText(problems, painter), painter.tableColumns());
  for (const auto& [service, lock] : view.wanted.locks)
    if (const auto desired = view.wanted.desired.find(service);
        lock == ops::LockStatus::kLive && desired != view.wanted.desired.end() &&
        !desired->second.rolling_to.empty() && (!target || target->includes(service)))
      text += painter.paint(
          Style::kWarn, fmt::format("{}: a rollout of {} is in progress or incomplete\n", service,
                                    desired->second.unfinished()));
  for (const auto& [service, desired] : view.wanted.desired)
    if (const std::string left = ops::retiredInPart(service, desired);
        !left.empty() && (!target || target->includes(service)))
      text += painter.paint(Style::kWarn, fmt::format("{}: {}\n", service, left));
  for (const auto& [service, desired] : view.wanted.desired)
    if (desired.scale && (!target || target->includes(service)))
      text += fmt::format("{}: {}\n", service, printableLine(desired.scale->text()));
  for (const auto& [host, mark] : view.wanted.marks)
    if (mark.drained)
      text += fmt::format("{}: {}\n", host,
                          mark.draining
                              ? mark.unfinished(host)
                              : fmt::format("drained by {} at {}", mark.by, formatTime(mark.at)));
  for (const TeamQuota& one : teamQuotasOf(context, view, target))
    text += painter.paint(one.used > one.allowed ? Style::kWarn : Style::kPlain,
                          fmt::format("team {}: {} of its {} of memory in use", one.team,
                                      humanSize(one.used), humanSize(one.allowed))) +
            "\n";
  text += leaderText(view.wanted.supervision);
  if (view.wanted.error)
    text +=
        painter.paint(Style::kWarn, "what should run is not known: " + view.wanted.error->message) +
        "\n";
  for (const auto& [instance, host] : missing) instances.insert(instance);
  for (const std::string& name : serving) idle.erase(name);
  text += fmt::format(
      "{} of {} ready{}; {} of {} reached{}\n", ready.size(), counted(instances.size(), "instance"),
      idle.empty() ? "" : fmt::format(", {} serving", serving.size()),
      view.reports.size() - unreachable, counted(view.reports.size(), "host"),
      view.wanted.error && unreachable > 0 ? "; the instances of the others are not counted" : "");
  return text;
}

Json statusJson(Context& context, const StatusView& view, const std::optional<Target>& target) {
  Json instances = Json::array(), hosts = Json::array(), services = Json::object();
  for (const ShownInstance& one : shownInstances(view, target)) {
    const auto connection = (*context.hosts())->await(one.host);
    instances.push_back(instanceStatusJson(one.status, one.host,
                                           connection ? (*connection)->published_address : "",
                                           recordsOf(view, one.status.service)));
  }
  for (const auto& [host, report] : view.reports) {
    Json json = report ? protocol::encode(report->status) : Json{{"error", report.error().message}};
    json["host"] = host.str(), json["reachable"] = report.has_value();
    const auto mark = view.wanted.marks.find(host);
    json["drained"] = mark != view.wanted.marks.end() && mark->second.drained;
    json["draining"] = mark != view.wanted.marks.end() && mark->second.draining;
    hosts.push_back(json);
  }
  for (const auto& [service, desired] : view.wanted.desired)
    if (!target || target->includes(service))
      services[service.str()] = {{"version", desired.version},
                                 {"last_good", desired.last_good},
                                 {"rolling_to", desired.rolling_to},
                                 {"scale", ops::scaleJson(desired.scale)}};
  return {{"format", 1},
          {"instances", instances},
          {"hosts", hosts},
          {"services", services},
          {"registry", view.wanted.error ? Json(view.wanted.error->message) : Json()}};
}

Result<std::optional<Target>> parseOptionalTarget(Context& context, const std::string& text) {
  if (text.empty() && context.hasLimitedToken()) return targetOfToken(context);
  if (text.empty()) return std::optional<Target>();
  CCTL_TRY(const Target target, targetNamed(context, text));
  // Before the registry is asked: --limit narrows what is shown.
  CCTL_CHECK(context.limitedHosts());
  CCTL_CHECK(context.checkKnown(target.service));
  return std::optional<Target>(target);
}

// An instance that was asked for by its number, and that neither any host nor the registry knows.
bool isNowhere(const StatusView& view, const Target& target) {
  const bool all_known =
      !view.wanted.error && std::all_of(view.reports.begin(), view.reports.end(),
                                        [](const auto& one) { return one.second.has_value(); });
  if (!target.index || !all_known) return false;
  const auto shown = shownInstances(view, target);
  return shown.empty() && missingInstances(view, shown, target).empty();
}

int exitCodeOfView(const StatusView& view, const std::optional<Target>& target, bool strict) {
  if (strict) return strictStatus(view.reports, view.wanted, target).exit_code;
  if (isUntouched(view)) return kExitOk;
  for (const auto& [host, report] : view.reports)
    if (!report) return kExitUnreachable;
  return kExitOk;
}

// ---- again and again -------------------------------------------------------------------------

constexpr Millis kRegistryPatience{3'000};
// How long the first view waits for hosts. With --number, a late host would change the exit code.
constexpr Millis kFirstViewWait{1'000};
constexpr Millis kFirstViewWaitWithNumber{15'000};

struct WatchOptions {
  std::string target;
  bool watch = false;
  bool strict = false;
  std::string fail_on;  // a severity
  std::string interval = "2s";
  int number = 0;  // how many times; 0: until Ctrl-C
};

// Without a leader nobody sends alerts, so that counts at each severity.
int exitCodeOfStatus(Context& context, const StatusView& view, const std::optional<Target>& target,
                     const WatchOptions& options) {
  const int code = exitCodeOfView(view, target, options.strict);
  if (options.fail_on.empty()) return code;
  for (const serve::ClusterProblem& one : problemsOf(context, view, target))
    if (one.critical || options.fail_on == "warning" || one.kind == serve::ProblemKind::kNoLeader)
      return kExitFailed;
  return code == kExitOk && view.wanted.error ? kExitNoQuorum : code;
}

struct WatchedView {
  StatusView status;
  std::map<HostName, ops::HostReport> before;  // of hosts that answered twice in a row
  std::vector<protocol::TrafficReply> traffic;
};

WatchedView viewOf(const ops::StatusFeed& feed, const std::vector<HostName>& hosts) {
  WatchedView view;
  view.status.hosts = hosts;
  for (auto& [host, one] : feed.hosts()) {
    view.status.reports.emplace(
        host, one.latest ? *one.latest
                         : Result<ops::HostReport>(
                               fail(Code::kUnreachable, "{}: has not answered yet", host)));
    if (one.before) view.before.emplace(host, *one.before);
    view.traffic.push_back(std::move(one.traffic));
  }
  view.status.wanted = feed.wanted();
  view.status.now = SystemClock().wall();
  return view;
}

struct Shower {
  std::function<std::string(const WatchedView&)> text;
  std::function<Json(const WatchedView&)> json;
  int answers = 1;  // that each host must have given before the first view says much
  bool needs_manifests = false;
};

using Look = std::function<WatchedView()>;

// On a terminal until q or Ctrl-C. The last of a number of views stays on the screen.
void showLive(Context& context, const Look& look, const Shower& shower, Millis interval,
              int number) {
  context.progress().hush();
  if (number != 1) {
    LiveScreen screen;
    for (int i = 1; i != number; ++i) {
      screen.draw(context.advice().in(shower.text(look())) +
                  context.painter().paint(Style::kDim, "q or Ctrl-C to end") + "\n");
      if (!screen.wait(interval, context.cancel())) return;
    }
  }
  context.print(shower.text(look()));
}

// Elsewhere: one view after the other, each under its time; JSON as an object a line.
void showBlocks(Context& context, const Look& look, const Shower& shower, Millis interval,
                int number) {
  for (int i = 1;; ++i) {
    const WatchedView view = look();
    if (context.json())
      context.printJsonLine(shower.json(view));
    else
      context.print(fmt::format("{}{}\n{}", i == 1 ? "" : "\n", formatTime(view.status.now),
                                shower.text(view)));
    if (i == number || isResultLost() || !ops::systemRuntime().sleep(interval, &context.cancel()))
      return;
  }
}

Result<int> runAgain(Context& context, const std::optional<Target>& target,
                     const WatchOptions& options, const Shower& shower) {
  const auto interval = parseTypedDuration(options.interval);
  if (!interval) return fail(Code::kUsage, "--interval: {}", interval.error().message);
  if (*interval < Millis(100)) return fail(Code::kUsage, "--interval: 100ms is the least");
  CCTL_TRY(const std::vector<HostName> hosts, context.limitedHosts());
  CCTL_TRY(ops::Operation * operation, context.operation());
  // Of its own: whoever wants to leave is not to wait until a quorum that is lost is given up.
  registry::QuorumOptions patience = ops::quorumOptionsOf(operation->inventory());
  patience.operation = kRegistryPatience;
  std::optional<ops::FleetAcceptors> acceptors;
  std::unique_ptr<registry::Registers> own;
  if (context.backend() == nullptr) {
    CCTL_TRY(ops::Fleet * fleet, context.fleet());
    acceptors.emplace(*fleet);
    if (fleet->inventory().registry_engine == RegistryEngine::kEtcd) {
      ops::EtcdOptions etcd = ops::etcdOptionsOf(fleet->inventory(), &context.cancel());
      etcd.operation = kRegistryPatience;
      etcd.attempt = kRegistryPatience / 3;
      own = ops::openEtcdRegisters(std::move(etcd), *acceptors, patience);
    } else {
      own = std::make_unique<registry::QuorumRegisters>(*acceptors, patience);
    }
  }
  ops::FencedRegisters fenced(own ? *own : context.backend()->registers());
  ops::Operation watching{operation->fleet,    fenced,
                          operation->events,   operation->cancel,
                          operation->identity, operation->command};
  StatusView last;
  {
    ops::StatusFeed feed(watching, hosts, target ? target->filter() : "", *interval,
                         shower.needs_manifests);
    const Look look = [&] {
      WatchedView view = viewOf(feed, hosts);
      view.status.is_limited = hosts.size() < operation->inventory().hosts.size();
      return view;
    };
    const Millis wait = options.number == 0 ? kFirstViewWait : kFirstViewWaitWithNumber;
    feed.await(shower.answers, *interval * shower.answers + wait);
    if (context.inMaster() && !context.json())
      context.print(shower.text(look()));  // its client has the screen
    else if (!context.json() && LiveScreen::isPossible())
      showLive(context, look, shower, *interval, options.number);
    else if (!context.cancel().cancelled())
      showBlocks(context, look, shower, *interval, options.number);
    last = look().status;
    const bool ended_by_person = options.number == 0 || context.cancel().cancelled();
    context.cancel().cancel();  // what is being asked need not be waited for
    if (ended_by_person) return kExitOk;
  }
  return exitCodeOfStatus(context, last, target, options);
}

void addWatchOptions(CLI::App& app, WatchOptions& options) {
  app.add_option("TARGET", options.target);
  app.add_option("--interval", options.interval);
  app.add_option("-n,--number", options.number)->check(CLI::Range(1, 1'000'000));
}

// ---- status: the command -----------------------------------------------------------------------

Result<int> runStatus(Context& context, const WatchOptions& options) {
  CCTL_TRY(const std::optional<Target> target, parseOptionalTarget(context, options.target));
  const auto not_ready = [&](const StatusView& view) {
    return strictStatus(view.reports, view.wanted, target).not_ready;
  };
  const auto text = [&](const StatusView& view) {
    std::string all = statusText(context, view, target);
    if (const auto names = not_ready(view); options.strict && !names.empty())
      all += fmt::format("not ready: {}\n", fmt::join(names, ", "));
    return all;
  };
  const auto json = [&](const StatusView& view) {
    Json all = statusJson(context, view, target);
    addOutageJson(outagesOf(context, view, target), all);
    all["routes"] = routesJson(view.wanted.ingress, target);
    all["problems"] = problemListJson(problemsOf(context, view, target));
    for (const TeamQuota& one : teamQuotasOf(context, view, target))
      all["teams"][one.team] = {{"memory_used", one.used}, {"memory_quota", one.allowed}};
    if (options.strict) all["not_ready"] = not_ready(view);
    return all;
  };
  if (options.watch) {
    const Shower shower{[&](const WatchedView& view) { return text(view.status); },
                        [&](const WatchedView& view) { return json(view.status); }, 1};
    return runAgain(context, target, options, shower);
  }
  if (options.number != 0) return fail(Code::kUsage, "-n goes with --watch");
  CCTL_TRY(const StatusView view, probeStatus(context, target));
  if (target && isNowhere(view, *target))
    return fail(Code::kUsage, "there is no {}; see 'clusterctl status {}'", target->text(),
                target->service);
  if (context.json())
    context.printJson(json(view));
  else
    context.print(text(view));
  if (context.cancel().cancelled()) return kExitInterrupted;
  return exitCodeOfStatus(context, view, target, options);
}

Run defineStatus(CLI::App& app) {
  auto options = std::make_shared<WatchOptions>();
  addWatchOptions(app, *options);
  addHostAsLimit(app);
  app.add_flag("-w,--watch", options->watch);
  app.add_flag("--strict", options->strict);
  app.add_option("--fail-on", options->fail_on)
      ->type_name("SEVERITY")
      ->check(CLI::IsMember({"warning", "critical"}).description(""));
  return [options](Context& context) { return runStatus(context, *options); };
}

// ---- top -------------------------------------------------------------------------------------

// What a process used between two looks.
struct Usage {
  ShownInstance instance;
  std::optional<double> cpu;          // processors
  std::optional<double> read;         // bytes a second
  std::optional<double> written;      // the same
  std::optional<double> total_cpu{};  // CPUs, of all its processes
};

const protocol::InstanceStatus* sameProcess(const ops::HostReport& report,
                                            const protocol::InstanceStatus& status) {
  for (const protocol::InstanceStatus& one : report.instances)
    if (one.service == status.service && one.index == status.index && one.pid == status.pid &&
        one.generation == status.generation)
      return &one;
  return nullptr;
}

// Counters of a host between two looks, by its own clock since boot; nullopt: no two looks.
template <typename Count>
std::optional<double> perSecond(const WatchedView& view, const HostName& host, Count before,
                                Count now) {
  const auto old = view.before.find(host);
  const auto& report = view.status.reports.at(host);
  if (old == view.before.end() || !report || now < before) return std::nullopt;
  const auto elapsed = report->status.uptime - old->second.status.uptime;
  if (elapsed.count() <= 0) return std::nullopt;
  return static_cast<double>(now - before) * 1000.0 / static_cast<double>(elapsed.count());
}

std::vector<Usage> usagesOf(const WatchedView& view, const std::optional<Target>& target) {
  std::vector<Usage> usages;
  for (const ShownInstance& shown : shownInstances(view.status, target)) {
    Usage usage{shown, {}, {}, {}};
    const protocol::InstanceStatus& now = shown.status;
    const auto old = view.before.find(shown.host);
    const auto* before = old == view.before.end() ? nullptr : sameProcess(old->second, now);
    if (before && now.pid != 0) {
      usage.cpu = perSecond(view, shown.host, before->cpu.count(), now.cpu.count());
      if (usage.cpu) *usage.cpu /= 1000.0;
      usage.total_cpu = perSecond(view, shown.host, cpuOf(*before).count(), cpuOf(now).count());
      if (usage.total_cpu) *usage.total_cpu /= 1000.0;
      usage.read = perSecond(view, shown.host, before->io_read, now.io_read);
      usage.written = perSecond(view, shown.host, before->io_written, now.io_written);
    }
    usages.push_back(std::move(usage));
  }
  std::stable_sort(usages.begin(), usages.end(), [](const Usage& a, const Usage& b) {
    const double x = a.total_cpu.value_or(0), y = b.total_cpu.value_or(0);
    return x != y ? x > y : memoryOf(a.instance.status) > memoryOf(b.instance.status);
  });
  return usages;
}

std::string percentText(const std::optional<double>& share) {
  return share ? fmt::format("{:.1f}%", *share * 100) : "-";
}

std::string rateText(const std::optional<double>& bytes) {
  return bytes ? humanSize(static_cast<uint64_t>(std::llround(*bytes))) + "/s" : "-";
}

std::string instancesText(const std::vector<Usage>& usages, const Painter& painter) {
  Table table({"INSTANCE", "HOST", "STATE", "PID", "CPU", "MEMORY", "THREADS", "FILES", "READ",
               "WRITTEN", "RESTARTS", "SAYS"},
              {"FILES", "THREADS", "PID", "READ", "WRITTEN", "RESTARTS"});
  for (const Usage& usage : usages) {
    const protocol::InstanceStatus& s = usage.instance.status;
    const bool runs = s.pid != 0;
    table.add({fmt::format("{}/{}", s.service, s.index), usage.instance.host.str(),
               protocol::stateName(s.state), runs ? std::to_string(s.pid) : "-",
               percentText(usage.total_cpu), runs ? humanSize(memoryOf(s)) : "-",
               runs ? std::to_string(s.threads) : "-", runs ? std::to_string(s.fds) : "-",
               rateText(usage.read), rateText(usage.written), std::to_string(s.restarts),
               firstLine(s.status_text)},
              styleOf(s.state));
  }
  return table.empty() ? "" : table.text(painter);
}

struct Rates {
  std::optional<double> received, sent;  // bytes a second
};

Rates networkOf(const WatchedView& view, const HostName& host) {
  const auto old = view.before.find(host);
  const auto& report = view.status.reports.at(host);
  if (old == view.before.end() || !report) return {};
  const protocol::HostStatus &before = old->second.status, &now = report->status;
  return {perSecond(view, host, before.net_received, now.net_received),
          perSecond(view, host, before.net_sent, now.net_sent)};
}

// Nullopt without the registry. With a target, only its instances make a host critical.
std::optional<serve::Capacity> capacityOf(Context& context, const StatusView& view,
                                          const std::optional<Target>& target) {
  if (view.wanted.error || !view.wanted.deployed) return std::nullopt;
  serve::Capacity capacity =
      serve::capacityOf(serve::Observation{**context.inventory(), view.reports, view.wanted});
  const auto is_other = [&](const InstanceId& id) { return target && !target->covers(id); };
  for (auto& [host, outcome] : capacity.critical) {
    std::erase_if(outcome.stuck, is_other);
    std::erase_if(outcome.overcommitted, is_other);
    std::erase_if(outcome.without_failover, is_other);
  }
  std::erase_if(capacity.critical, [](const auto& one) { return one.second == LossOutcome(); });
  if (target || view.is_limited) capacity.zones.clear();
  return capacity;
}

std::string hostsText(const WatchedView& view, const std::optional<serve::Capacity>& capacity,
                      const Painter& painter) {
  Table table({"HOST", "LOAD", "CPUS", "MEMORY", "OF", "MEM RESERVED", "CPU RESERVED", "NO LIMIT",
               "DISK FREE", "OF", "RECEIVED", "SENT", "UP"},
              {"SENT", "RECEIVED", "NO LIMIT", "UP", "CPU RESERVED", "CPUS", "OF"});
  std::string errors;
  for (const auto& [host, report] : view.status.reports) {
    if (!report) {
      errors += painter.paint(Style::kBad, printable(report.error().message)) + "\n";
      continue;
    }
    const protocol::HostStatus& s = report->status;
    const Rates rates = networkOf(view, host);
    const Reserved* reserved = capacity ? &capacity->reserved.at(host) : nullptr;
    table.add({host.str(), fmt::format("{:.2f}", s.load1), std::to_string(s.cpus),
               humanSize(s.memory_total - std::min(s.memory_total, s.memory_available)),
               humanSize(s.memory_total), reserved ? humanSize(reserved->memory) : "-",
               reserved ? fmt::format("{:g}", static_cast<double>(reserved->cpu) / 1000) : "-",
               reserved ? std::to_string(reserved->without_memory_limit) : "-",
               humanSize(s.disk_free), humanSize(s.disk_total), rateText(rates.received),
               rateText(rates.sent), humanDuration(s.uptime)});
  }
  return (table.empty() ? "" : table.text(painter)) + errors;
}

// Without such a service, nobody expects the cluster to make up for a lost host.
bool isAnyFailingOver(const ServiceMap& deployed, const std::optional<Target>& target) {
  return std::ranges::any_of(deployed, [&](const auto& one) {
    return one.second.failover && (!target || target->includes(one.first));
  });
}

// Hosts that --limit excludes are not asked, so their loss and their room are unknown.
std::string topText(Context& context, const WatchedView& view,
                    const std::optional<Target>& target) {
  const Painter& painter = context.painter();
  const auto capacity = capacityOf(context, view.status, target);
  const std::string losses =
      capacity && !view.status.is_limited && isAnyFailingOver(*view.status.wanted.deployed, target)
          ? wrapped(hostLossText(capacity->critical, target ? target->text() : "", painter),
                    painter.tableColumns())
          : "";
  const std::string zones =
      capacity ? wrapped(zoneLossText(capacity->zones, painter), painter.tableColumns()) : "";
  const std::vector<Usage> usages = usagesOf(view, target);
  const std::string instances = instancesText(usages, painter);
  return instances + (instances.empty() ? "" : "\n") + trafficText(view.traffic, target, painter) +
         (context.hasLimitedToken() ? "" : hostsText(view, capacity, painter) + losses + zones);
}

Json numberOrNull(const std::optional<double>& number) { return number ? Json(*number) : Json(); }

Json topJson(Context& context, const WatchedView& view, const std::optional<Target>& target) {
  const auto capacity = capacityOf(context, view.status, target);
  Json instances = Json::array(), hosts = Json::array();
  for (const Usage& usage : usagesOf(view, target)) {
    Json json = publicStatusJson(usage.instance.status);
    json["instance"] =
        fmt::format("{}/{}", usage.instance.status.service, usage.instance.status.index);
    json["host"] = usage.instance.host.str();
    json["processors"] = numberOrNull(usage.cpu);
    json["total_processors"] = numberOrNull(usage.total_cpu);
    json["read_per_second"] = numberOrNull(usage.read);
    json["written_per_second"] = numberOrNull(usage.written);
    instances.push_back(std::move(json));
  }
  const bool shows_hosts = !context.hasLimitedToken();
  for (const auto& [host, report] : view.status.reports) {
    if (!shows_hosts) break;
    Json json = report ? protocol::encode(report->status) : Json{{"error", report.error().message}};
    const Rates rates = networkOf(view, host);
    json["host"] = host.str(), json["reachable"] = report.has_value();
    json["received_per_second"] = numberOrNull(rates.received);
    json["sent_per_second"] = numberOrNull(rates.sent);
    if (capacity) json.update(serve::reservedJson(capacity->reserved.at(host)));
    hosts.push_back(std::move(json));
  }
  return {{"format", 1},
          {"at", formatTime(view.status.now)},
          {"instances", instances},
          {"routes", trafficJson(view.traffic, target)},
          {"host_loss", shows_hosts && capacity && !view.status.is_limited
                            ? serve::hostLossJson(capacity->critical)
                            : Json()},
          {"zone_loss", shows_hosts && capacity ? serve::zoneLossJson(capacity->zones) : Json()},
          {"hosts", hosts}};
}

// A master shows one view, and its client asks again.
Result<int> runTop(Context& context, WatchOptions options) {
  if (context.inMaster()) {
    options.number = 1;
    options.interval = "1s";
  }
  CCTL_TRY(const std::optional<Target> target, parseOptionalTarget(context, options.target));
  const Shower shower{[&](const WatchedView& view) { return topText(context, view, target); },
                      [&](const WatchedView& view) { return topJson(context, view, target); }, 2,
                      true};
  return runAgain(context, target, options, shower);
}

Run defineTop(CLI::App& app) {
  auto options = std::make_shared<WatchOptions>();
  addWatchOptions(app, *options);
  addHostAsLimit(app);
  return [options](Context& context) { return runTop(context, *options); };
}

}  // namespace

std::vector<Command> statusCommands() {
  return {
      looking({"status", "Show the state of every instance", "Monitoring", defineStatus, {}}),
      looking({"top",
               "Show the live resource use of instances and hosts",
               "Monitoring",
               defineTop,
               {}}),
  };
}

}  // namespace cctl::cli
