// cores
#include <CLI/CLI.hpp>
#include <csignal>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "model/core/signals.h"
#include "ops/core/probe.h"
#include "ops/doctor/core_dump_command.h"
#include "ops/queries/cores.h"
#include "ops/queries/inspect.h"
#include "transport/fan_out.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

struct CoresOptions {
  std::string target;
  std::string directory;  // of --fetch; empty: list
  std::string core;
};

struct FoundCore {
  HostName host;
  protocol::Core core;
};

struct CoresView {
  std::vector<HostName> hosts;
  std::vector<FoundCore> cores;    // newest first
  std::vector<FoundCore> reports;  // likewise
  ops::HostErrors errors;
};

std::string instanceOf(const protocol::Core& core) {
  return fmt::format("{}/{}", core.service, core.index);
}

Result<CoresView> findCores(Context& context, const std::optional<Target>& target) {
  CoresView view;
  CCTL_TRY(view.hosts, context.limitedHosts());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  fleet->begin(view.hosts, ops::Need::kShim);
  (void)fleet->awaitAll(view.hosts);  // tells of those that are late; asked for again below
  using Cores = std::vector<protocol::Core>;
  ssh::FanOutOptions fan_out;
  fan_out.forks = fleet->forks();
  const auto results =
      ssh::forEachHost<Cores>(view.hosts.size(), fan_out, [&](size_t i) -> Result<Cores> {
        CCTL_TRY(ops::HostConnection * host, fleet->await(view.hosts[i]));
        return ops::listCores(*host, target ? target->filter() : "", &context.cancel());
      });
  for (size_t i = 0; i < results.size(); ++i) {
    if (!results[i]) {
      view.errors.emplace(view.hosts[i], results[i].error());
      continue;
    }
    for (const protocol::Core& core : *results[i])
      if (!target || target->covers({ServiceName(core.service), core.index}))
        (core.is_report ? view.reports : view.cores).push_back({view.hosts[i], core});
  }
  for (std::vector<FoundCore>* list : {&view.cores, &view.reports})
    std::stable_sort(list->begin(), list->end(),
                     [](const FoundCore& a, const FoundCore& b) { return a.core.at > b.core.at; });
  return view;
}

int exitCodeOfView(Context& context, const CoresView& view) {
  if (context.cancel().cancelled()) return kExitInterrupted;
  int code = kExitOk;
  for (const auto& [host, error] : view.errors) {
    if (error.code != Code::kUnreachable) return kExitFailed;
    code = kExitUnreachable;
  }
  return code;
}

// ---- list ------------------------------------------------------------------------------------

Json coreJson(const FoundCore& found) {
  Json json = protocol::encode(found.core);
  json.erase("is_report");
  json["instance"] = instanceOf(found.core), json["host"] = found.host.str();
  return json;
}

void printJson(Context& context, const CoresView& view) {
  Json cores = Json::array(), reports = Json::array(), errors = Json::array();
  for (const FoundCore& found : view.reports) reports.push_back(coreJson(found));
  for (const FoundCore& found : view.cores) cores.push_back(coreJson(found));
  for (const auto& [host, error] : view.errors)
    errors.push_back({{"host", host.str()}, {"error", error.message}});
  context.printJson(
      {{"format", 1}, {"cores", cores}, {"crash_reports", reports}, {"errors", errors}});
}

void printTable(Context& context, const CoresView& view) {
  Table table({"INSTANCE", "HOST", "TIME", "VERSION", "SIGNAL", "SIZE", "FILE"},
              {"SIZE", "VERSION"});
  for (const std::vector<FoundCore>* list : {&view.cores, &view.reports})
    for (const auto& [host, core] : *list)
      table.add({instanceOf(core), host.str(), formatTime(core.at),
                 core.version.empty() ? "-" : core.version,
                 core.signal > 0 ? signalName(core.signal) : "-", humanSize(core.size),
                 printable(core.name) + (core.truncated ? " (truncated)" : "")});
  std::string text = table.empty() ? "" : table.text(context.painter());
  for (const auto& [host, error] : view.errors)
    text += context.painter().paint(Style::kBad, printable(error.message)) + "\n";
  context.print(
      text + fmt::format(
                 "{}{} on {} of {}\n", counted(view.cores.size(), "core"),
                 view.reports.empty() ? "" : " and " + counted(view.reports.size(), "crash report"),
                 view.hosts.size() - view.errors.size(), counted(view.hosts.size(), "host")));
}

Result<int> listAll(Context& context, const std::optional<Target>& target) {
  CCTL_TRY(const CoresView view, findCores(context, target));
  if (context.json())
    printJson(context, view);
  else
    printTable(context, view);
  return exitCodeOfView(context, view);
}

// ---- fetch -----------------------------------------------------------------------------------

struct Crash {
  InstanceId id;
  HostName host;
  protocol::ExitReport exit;
};

// By a signal that leaves a core (signal(7)), whether one was written or not.
bool isCrash(const protocol::ExitReport& exit) {
  constexpr int kSignals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
  return exit.core || std::find(std::begin(kSignals), std::end(kSignals),
                                exit.signal.value_or(0)) != std::end(kSignals);
}

// The newest that the journal of this host tells of, since then: what an instance did after a crash
// does not hide it.
std::optional<Crash> newestCrash(Context& context, const HostName& host, const Target& target,
                                 std::optional<WallTime> since) {
  std::optional<Crash> newest;
  const auto on_event = [&](const protocol::Event& event) {
    const InstanceId id{target.service, event.index};
    if (event.kind == protocol::EventKind::kExit && event.service == target.service.str() &&
        target.covers(id) && event.exit && isCrash(*event.exit))
      newest = Crash{id, host, *event.exit};
  };
  // Best effort: it is for advice, and a host that does not answer is told of elsewhere.
  (void)ops::streamEvents(**context.fleet(), host, {0, since, false}, on_event);
  return newest;
}

// Where the kernel of a host gives cores away, how to get at the one of that crash.
std::string adviceFor(Context& context, ops::HostConnection& host,
                      const std::optional<Crash>& crash) {
  const auto reply = host.shim->call<protocol::DoctorReply>(
      protocol::DoctorRequest{}, Deadline::in(ops::kRequestTimeout), &context.cancel());
  if (!reply) return {};
  const std::string& pattern = reply->core_pattern;
  if (!pattern.starts_with('|') && !pattern.starts_with('@')) return {};
  const std::string copying = reply->core_collector.empty()
                                  ? ""
                                  : fmt::format(
                                        "\n  {}: a large core appears once it is copied, if it "
                                        "takes at most half of the free space",
                                        host.name);
  if (pattern.find("apport") != std::string::npos)
    return copying +
           fmt::format(
               "\n  {}: core_pattern gives cores to apport: look in /var/lib/apport/coredump",
               host.name);
  if (reply->core_collector.empty() && pattern.find("systemd-coredump") == std::string::npos)
    return fmt::format("\n  {}: core_pattern gives cores to \"{}\": look there", host.name,
                       printable(pattern));
  const std::string which = crash ? std::to_string(crash->exit.pid) : "PID";
  return copying +
         fmt::format("\n  {}: core_pattern gives cores to systemd-coredump: clusterctl {}",
                     host.name, ops::coreDumpCommand(host.name.str(), which));
}

Error nothingToFetch(Context& context, const CoresView& view, const CoresOptions& options,
                     const Target& target) {
  if (!options.core.empty() && !(view.cores.empty() && view.reports.empty()))
    return {Code::kNotFound, fmt::format("{}: no core {}; `clusterctl cores {}` lists them",
                                         target.text(), options.core, target.text())};
  std::vector<HostName> looked_at;
  for (const HostName& host : view.hosts)
    if (!view.errors.contains(host)) looked_at.push_back(host);
  std::string text =
      fmt::format("{}: no core on {}", target.text(),
                  looked_at.empty() ? "any host that answers" : foldHosts(looked_at));
  for (const HostName& name : looked_at)
    if (auto host = (*context.fleet())->await(name))
      text += adviceFor(context, **host, newestCrash(context, name, target, std::nullopt));
  for (const auto& [host, error] : view.errors) text += "\n  " + error.message;
  const auto& services = (*context.inventory())->services;
  if (const auto at = services.find(target.service);
      at != services.end() && at->second.limits.core.value_or(0) == 0)
    text += fmt::format("\n  its manifest does not ask for cores: {}: limits: {{core: unlimited}}",
                        at->second.where.file);
  return {view.errors.empty() ? Code::kNotFound : Code::kUnreachable, text};
}

// Empty, or why the newest core is not of the newest crash.
std::string missingNewest(Context& context, const CoresView& view, const Target& target) {
  ops::Fleet& fleet = **context.fleet();
  const WallTime since = view.cores.front().core.at;
  const auto crashes = ops::forEachOf<std::optional<Crash>>(
      fleet, view.hosts, [&](const HostName& name) -> Result<std::optional<Crash>> {
        return newestCrash(context, name, target, since);
      });
  std::optional<Crash> newest;
  for (const auto& crash : crashes)
    if (crash && *crash && (!newest || newest->exit.at < (*crash)->exit.at)) newest = *crash;
  const auto is_of_newest = [&](const FoundCore& one) {
    return one.host == newest->host && one.core.pid == newest->exit.pid;
  };
  if (!newest || std::any_of(view.cores.begin(), view.cores.end(), is_of_newest)) return {};
  return fmt::format(
      "this core is of an older crash: the newest, of {} on {} at {} (pid {}), left "
      "none beside its instance{}",
      newest->id, newest->host, formatTime(newest->exit.at), newest->exit.pid,
      adviceFor(context, **fleet.await(newest->host), newest));
}

std::string gdbLine(const ops::FetchedCore& fetched) {
  std::string line = "gdb";
  if (!fetched.program.empty()) line += " " + ssh::shellQuote(fetched.program);
  line += (fetched.program.empty() ? " -c " : " ") + ssh::shellQuote(fetched.core);
  if (!fetched.sysroot.empty())
    line += " -iex " + ssh::shellQuote("set sysroot " + fetched.sysroot);
  if (!fetched.library_path.empty())
    line += " -iex " + ssh::shellQuote(fmt::format("set solib-search-path {}",
                                                   fmt::join(fetched.library_path, ":")));
  if (!fetched.debug_dir.empty())
    line += " -iex " + ssh::shellQuote(fmt::format("set debug-file-directory {}:/usr/lib/debug",
                                                   fetched.debug_dir));
  return line;
}

// The named file, or else the newest core, or else the newest crash report. May be null.
const FoundCore* fileToFetch(const CoresView& view, const std::string& name) {
  for (const std::vector<FoundCore>* list : {&view.cores, &view.reports})
    for (const FoundCore& one : *list)
      if (name.empty() || one.core.name == name) return &one;
  return nullptr;
}

// The crash report of the same process, which may be `found` itself. May be null.
const FoundCore* reportOfCrash(const CoresView& view, const FoundCore& found) {
  if (found.core.is_report) return &found;
  for (const FoundCore& one : view.reports)
    if (one.host == found.host && instanceOf(one.core) == instanceOf(found.core) &&
        one.core.pid == found.core.pid && one.core.version == found.core.version)
      return &one;
  return nullptr;
}

int reportFetched(Context& context, const FoundCore& found, const ops::FetchedCore& fetched,
                  const std::string& report) {
  const std::string gdb = found.core.is_report ? "" : gdbLine(fetched);
  if (found.core.truncated)
    context.progress().warning(
        instanceOf(found.core),
        fmt::format("the core is truncated: it has {} of {}, so gdb may show no stack; check "
                    "`limits.core` and the free space on {}",
                    humanSize(found.core.size), humanSize(found.core.full_size), found.host));
  if (!fetched.trouble.empty()) context.progress().warning(instanceOf(found.core), fetched.trouble);
  if (context.json()) {
    Json json = coreJson(found);
    json["format"] = 1, json["core"] = fetched.core, json["program"] = fetched.program;
    json["lib_dir"] = fetched.lib_dir, json["gdb"] = gdb, json["crash_report"] = report;
    json["trouble"] = fetched.trouble;
    context.printJson(json);
  } else {
    context.print(fmt::format("{} of {} on {}: {}\n{}{}", printable(found.core.name),
                              instanceOf(found.core), found.host, humanSize(found.core.size),
                              report.empty() ? "" : "crash report: " + report + "\n",
                              gdb.empty() ? "" : gdb + "\n"));
  }
  return fetched.trouble.empty() ? kExitOk : kExitFailed;
}

Result<int> fetchOne(Context& context, const Target& target, const CoresOptions& options) {
  CCTL_TRY(const CoresView view, findCores(context, target));
  const FoundCore* found = fileToFetch(view, options.core);
  if (found == nullptr) return fail(nothingToFetch(context, view, options, target));
  if (context.globals().dry_run) {
    context.printDryRun(fmt::format("fetch {} of {} from {}, {}", printable(found->core.name),
                                    instanceOf(found->core), found->host,
                                    humanSize(found->core.size)));
    return kExitOk;
  }
  for (const auto& [host, error] : view.errors)
    context.progress().warning(host.str(), "skipped: " + error.message);
  CCTL_TRY(ops::HostConnection * host, (*context.fleet())->await(found->host));
  context.progress().phase(
      fmt::format("fetching {} from {}", humanSize(found->core.size), found->host));
  CCTL_TRY(ops::Operation * operation, context.operation());
  std::string report;
  if (const FoundCore* own = reportOfCrash(view, *found)) {
    CCTL_TRY(report, ops::fetchCrashReport(*operation, *host, own->core, options.directory));
  }
  if (found->core.is_report) return reportFetched(context, *found, {}, report);
  if (options.core.empty() && !view.reports.empty() &&
      view.reports.front().core.at > found->core.at &&
      &view.reports.front() != reportOfCrash(view, *found))
    context.progress().warning(target.text(),
                               "a newer crash has left a report; fetch it with --core " +
                                   printable(view.reports.front().core.name));
  CCTL_TRY(ops::FetchedCore fetched,
           ops::fetchCore(*operation, *host, found->core, options.directory));
  if (const std::string missing =
          options.core.empty() ? missingNewest(context, view, target) : std::string();
      !missing.empty())
    fetched.trouble = missing + (fetched.trouble.empty() ? "" : "\n" + fetched.trouble);
  return reportFetched(context, *found, fetched, report);
}

Result<int> runCores(Context& context, const CoresOptions& options) {
  std::optional<Target> target;
  if (!options.target.empty()) {
    CCTL_TRY(target, targetNamed(context, options.target));
    CCTL_CHECK(context.limitedHosts());  // before the registry is asked: --limit narrows the list
    CCTL_CHECK(context.checkKnown(target->service));
  }
  if (options.directory.empty() && options.core.empty()) return listAll(context, target);
  if (options.directory.empty()) return fail(Code::kUsage, "--core goes with --fetch DIR");
  if (!target) return fail(Code::kUsage, "--fetch wants a TARGET: SERVICE or SERVICE/INDEX");
  return fetchOne(context, *target, options);
}

Run defineCores(CLI::App& app) {
  auto options = std::make_shared<CoresOptions>();
  app.add_option("TARGET", options->target);
  addHostAsLimit(app);
  app.add_option("--fetch", options->directory);
  app.add_option("--core", options->core);
  return [options](Context& context) { return runCores(context, *options); };
}

}  // namespace

std::vector<Command> coreCommands() {
  return {looking(
      {"cores", "List or download the core files of crashes", "Monitoring", defineCores, {}})};
}

}  // namespace cctl::cli
