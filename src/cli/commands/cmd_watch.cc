// logs, events, resolve
#include <CLI/CLI.hpp>
#include <algorithm>
#include <atomic>
#include <nlohmann/json.hpp>
#include <thread>

#include "cli/command.h"
#include "cli/commands/log_files.h"
#include "cli/exit_codes.h"
#include "cli/format/log_lines.h"
#include "cli/format/outage_text.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "cli/since.h"
#include "cli/terminal/output.h"
#include "model/core/output_mask.h"
#include "ops/core/probe.h"
#include "ops/queries/host_records.h"
#include "ops/queries/inspect.h"
#include "ops/queries/known_names.h"
#include "ops/queries/log_sources.h"
#include "ops/state/audit.h"
#include "protocol/records.h"
#include "transport/fan_out.h"

namespace cctl::cli {
namespace {

// ---- logs ------------------------------------------------------------------------------------

constexpr int kDefaultLogLines = 100;
constexpr int kMostLogLines = 1'000'000;  // of --lines
// Up to so many lines of each instance are held whole, so that a few threads can read all logs.
constexpr int kShortLogLines = 1'000;
constexpr Millis kMergePatience{5'000};  // how long --follow waits for a host's existing lines

struct LogsOptions {
  std::string target;
  std::string host;
  std::string since;
  std::string until;
  std::string grep;
  int context = 0;
  std::optional<std::string> file;
  std::optional<int> lines;
  bool follow = false;
};

// A line "TIME STREAM TEXT" of a log as an object.
Json lineJson(const Placed& placed, const std::string& line) {
  const size_t stream = line.find(' ') + 1, text = line.find(' ', stream) + 1;
  Json json = {{"format", 1}, {"instance", placed.instance.text()}, {"host", placed.host.str()}};
  const bool whole = stream != 0 && text == stream + 2;
  json["time"] = whole ? Json(line.substr(0, stream - 1)) : Json();
  json["stream"] = !whole ? Json() : Json(line[stream] == 'E' ? "stderr" : "stdout");
  json["text"] = whole ? line.substr(text) : line;
  return json;
}

// What is followed would else go on for nobody.
void endWithReader(Context& context) {
  if (isResultLost()) context.cancel().cancel();
}

// `hosts`: of the results. Ctrl-C is how a person ends following.
int reportStreams(Context& context, const std::vector<HostName>& hosts,
                  const std::vector<Result<protocol::Empty>>& results, bool follow) {
  if (context.cancel().cancelled()) return follow ? kExitOk : kExitInterrupted;
  ops::HostErrors errors;
  for (size_t i = 0; i < results.size(); ++i) {
    if (results[i]) continue;
    context.progress().onEvent({ops::OpEventKind::kFailure, "", results[i].error().message, {}});
    errors.emplace(hosts[i], results[i].error());
  }
  return errorsExitCode(errors);
}

Result<ops::LogSources> loggedInstances(Context& context, const LogsOptions& options,
                                        const Since& since) {
  if (options.target.empty() && options.host.empty())
    return fail(Code::kUsage, "TARGET is required, unless --host is given");
  ops::LogQuery query{.is_search = since.time || !options.until.empty() || !options.grep.empty(),
                      .since = since.time.value_or(WallTime{}),
                      .is_masked = context.inMaster()};
  if (!options.target.empty()) {
    CCTL_TRY(query.target, targetNamed(context, options.target));
    CCTL_CHECK(context.checkKnown(query.target->service));
  }
  CCTL_TRY(ops::Operation * operation, context.operation());
  if (!options.host.empty()) {
    CCTL_TRY(const Host* host, operation->inventory().host(options.host));
    query.host = host->name;
  }
  CCTL_TRY(ops::LogSources sources, ops::findLogs(*operation, query));
  // The stream of an instance reports that its host is unreachable.
  for (const Placed& one : sources.current)
    if (const auto error = sources.unsearched.find(one.host);
        error != sources.unsearched.end() && error->second.code != Code::kRefused)
      sources.unsearched.erase(error);
  if (!sources.unsearched.empty())
    context.progress().warning("", "not searched for the output of moved or removed instances: " +
                                       ops::listHostErrors(sources.unsearched));
  return sources;
}

// A duration counts by the clock of the instance's host.
std::optional<WallTime> timeOnHost(ops::HostPool& fleet, const HostName& host, const Since& since) {
  if (!since.is_ago) return since.time;
  const auto connected = fleet.await(host);
  return connected ? *since.time + (*connected)->ahead : *since.time;
}

// How many bytes of each log may be on their way, so that the memory does not grow with the logs.
uint64_t logWindowFor(size_t logs) {
  constexpr uint64_t kForAll = 4U << 20, kLeast = 32U << 10;
  return std::max(kForAll / std::max<uint64_t>(logs, 1), kLeast);
}

Result<void> readIntoMerger(Context& context, ops::HostPool& fleet, const HostName& host,
                            const protocol::LogsRequest& request, LogMerger& merger, size_t log) {
  const auto on_bytes = [&](std::string_view bytes) {
    merger.add(log, bytes);
    endWithReader(context);
  };
  const auto on_mark = [&](const protocol::LogsItem& mark) {
    if (mark.is_at_present) merger.caughtUp(log);
    if (mark.waits) merger.awaitRoom(log, request.window / 2);
  };
  Result<void> done = ops::streamLogs(fleet, host, request, on_bytes, on_mark);
  merger.finish(log);
  return done;
}

// Prints many lines with one write. The merger calls it from one thread at a time.
class LogPrinter {
 public:
  LogPrinter(Context& context, const ops::LogSources& sources)
      : context_(context), placed_(sources.current) {
    for (const Placed& one : sources.current)
      prefixes_.push_back(sources.current.size() > 1 ? one.instance.text() + ": " : "");
    for (const Placed& one : sources.former)
      prefixes_.push_back(fmt::format("{}@{}: ", one.instance, one.host));
    placed_.append_range(sources.former);
  }

  void add(size_t log, std::string_view line) {
    constexpr size_t kOneWrite = 64U << 10;
    has_lines_ = true;
    if (context_.json())
      text_ += dumpJson(lineJson(placed_[log], std::string(line)));
    else
      text_.append(prefixes_[log]).append(printable(line));
    text_ += '\n';
    // The API takes each printed text for one object.
    if (text_.size() >= kOneWrite || (context_.json() && context_.inMaster())) flush();
  }

  void flush() {
    if (!text_.empty()) context_.print(text_);
    text_.clear();
  }

  bool hasLines() const { return has_lines_; }

 private:
  Context& context_;
  Placement placed_;
  std::vector<std::string> prefixes_;
  std::string text_;
  std::atomic<bool> has_lines_ = false;
};

// A master does not read those files, so it does not name them either.
void adviseOnLogFiles(Context& context, ops::Operation& operation, const Placement& placed) {
  if (context.inMaster() || context.cancel().cancelled()) return;
  if (const std::string names = namesOfLogFiles(operation, placed); !names.empty())
    context.progress().warning("",
                               fmt::format("nothing was found in the output, but the program has "
                                           "its own log files: {}; read them with --file PATTERN",
                                           names));
}

Result<int> runLogs(Context& context, const LogsOptions& options) {
  if (options.file) CCTL_CHECK(checkLogFilePattern(*options.file));
  CCTL_TRY(const Since since, parseSince(options.since));
  CCTL_TRY(const Since until, parseSince(options.until, "--until"));
  if (since.time && until.time && *until.time < *since.time)
    return fail(Code::kUsage, "--until is earlier than --since");
  const int limit = options.lines.value_or(since.time ? kMostLogLines : kDefaultLogLines);
  CCTL_TRY(const ops::LogSources sources, loggedInstances(context, options, since));
  CCTL_TRY(ops::Operation * operation, context.operation());
  std::vector<Placed> placed = sources.current;
  placed.append_range(sources.former);
  const auto is_former = [&](size_t i) { return i >= sources.current.size(); };
  std::vector<HostName> hosts;
  for (const Placed& one : placed) hosts.push_back(one.host);
  operation->fleet.begin(hosts, ops::Need::kShim);
  context.progress().finish();
  if (options.file) {
    const protocol::LogFilesRequest request{.pattern = *options.file,
                                            .lines = limit,
                                            .follow = options.follow,
                                            .grep = options.grep,
                                            .context = options.context};
    CCTL_TRY(const auto read, printLogFiles(context, sources, request));
    return reportStreams(context, hosts, read, options.follow);
  }

  LogPrinter printer(context, sources);
  const auto advise = [&] {
    if (!printer.hasLines() && limit > 0) adviseOnLogFiles(context, *operation, placed);
  };
  LogMerger merger(placed.size(), {[&](size_t i, std::string_view line) { printer.add(i, line); },
                                   [&] { printer.flush(); }});
  std::jthread impatience;
  if (options.follow)
    impatience = std::jthread([&] {
      merger.releaseWithin(kMergePatience);
      advise();
    });
  ssh::FanOutOptions fan_out;
  const bool streams = options.follow || limit > kShortLogLines;
  fan_out.forks = streams ? placed.size() : operation->fleet.forks();
  const auto results = ssh::forEachHost<protocol::Empty>(
      placed.size(), fan_out, [&](size_t i) -> Result<protocol::Empty> {
        ops::HostPool& fleet = operation->fleet;
        protocol::LogsRequest request;
        request.instance = operation->ref(placed[i].instance);
        request.lines = limit;
        request.takes_all = since.time && !options.lines;
        request.follow = options.follow && !is_former(i);
        request.since = timeOnHost(fleet, hosts[i], since);
        request.until = timeOnHost(fleet, hosts[i], until);
        request.grep = options.grep;
        request.context = options.context;
        request.masked = context.inMaster();  // what a master reads goes to the API's clients
        request.former = is_former(i);
        request.window = streams ? logWindowFor(placed.size()) : 0;
        CCTL_CHECK(readIntoMerger(context, fleet, hosts[i], request, merger, i));
        return protocol::Empty{};
      });
  if (!options.follow) advise();
  return reportStreams(context, hosts, results, options.follow || isResultLost());
}

Run defineLogs(CLI::App& app) {
  auto options = std::make_shared<LogsOptions>();
  app.add_option("TARGET", options->target);
  app.add_option("--host", options->host);
  app.add_option("-n,--lines", options->lines)->check(CLI::Range(0, kMostLogLines));
  CLI::Option* const since = app.add_option("--since", options->since);
  CLI::Option* const until = app.add_option("--until", options->until);
  CLI::Option* const grep = app.add_option("--grep", options->grep);
  app.add_option("-C,--context", options->context)
      ->check(CLI::Range(0, protocol::kMostContextLines))
      ->needs(grep);
  app.add_flag("-f,--follow", options->follow)->excludes(until);
  app.add_option("--file", options->file)->excludes(since)->excludes(until);
  return [options](Context& context) { return runLogs(context, *options); };
}

// ---- events ----------------------------------------------------------------------------------

struct EventsOptions {
  std::string target;
  std::string since;
  bool follow = false;
};

// A crash report has 50: several of them would bury the events.
std::string lastLines(const std::vector<std::string>& lines) {
  constexpr size_t kShown = 10;
  const size_t from = lines.size() > kShown ? lines.size() - kShown : 0;
  std::string text;
  if (from > 0)
    text += fmt::format("\n({} before these: '-o json' has them)", counted(from, "line"));
  for (size_t i = from; i < lines.size(); ++i) text += "\n" + lines[i];
  return text;
}

std::string eventText(const HostName& host, const protocol::Event& event) {
  const std::string subject = event.index >= 0 ? fmt::format(" {}/{}", event.service, event.index)
                              : event.service.empty() ? ""
                                                      : " " + event.service;
  std::string text = fmt::format("{} {}{} {}: {}", formatTimeFixed(event.at), host, subject,
                                 protocol::eventName(event.kind), event.text);
  if (!event.by.empty())
    text += fmt::format(" (by {}{})", event.by, event.reason.empty() ? "" : ": " + event.reason);
  if (event.exit && event.kind != protocol::EventKind::kFailed &&
      event.alert != protocol::AlertKind::kCrashLoop)  // it was told with the exit
    text += lastLines(event.exit->last_lines);
  return belowEachOther(printable(text)) + "\n";
}

Json eventJson(const HostName& host, const protocol::Event& event) {
  Json json = protocol::encode(event);
  json["format"] = 1, json["host"] = host.str();
  return json;
}

class EventPrinter {
 public:
  explicit EventPrinter(Context& context) : context_(context) {}
  void show(const HostName& host, protocol::Event event) {
    if (context_.inMaster()) event.reason = ops::withoutTypedArguments(event.reason);
    const std::lock_guard lock(mutex_);
    context_.print(context_.json() ? dumpJson(eventJson(host, event)) + "\n"
                                   : eventText(host, event));
  }

 private:
  Context& context_;
  std::mutex mutex_;
};

// An event of the whole service concerns each of its instances.
bool concerns(const protocol::Event& event, const Target& target) {
  const ServiceName service(event.service);
  return target.includes(service) && (event.index < 0 || target.covers({service, event.index}));
}

Result<int> runEvents(Context& context, const EventsOptions& options) {
  // Who follows wants what comes, and what led to it.
  const bool is_recent = options.follow && options.since.empty();
  CCTL_TRY(const Since since, parseSince(is_recent ? "10m" : options.since));
  CCTL_TRY(const std::vector<HostName> hosts, context.limitedHosts());
  std::optional<Target> target;
  if (!options.target.empty()) {
    CCTL_TRY(target, targetNamed(context, options.target));
    CCTL_CHECK(context.checkKnown(target->service));
  }
  CCTL_TRY(ops::HostPool * fleet, context.hosts());
  fleet->begin(hosts, ops::Need::kShim);
  EventPrinter printer(context);
  const bool shows_revisions = context.json() || context.globals().verbose > 0;
  std::mutex mutex;
  std::vector<std::pair<HostName, protocol::Event>> past;
  ssh::FanOutOptions fan_out;
  fan_out.forks = options.follow ? hosts.size() : fleet->forks();
  const auto results = ssh::forEachHost<protocol::Empty>(
      hosts.size(), fan_out, [&](size_t i) -> Result<protocol::Empty> {
        const auto on_event = [&](const protocol::Event& event) {
          if (target && !concerns(event, *target)) return;
          if (event.kind == protocol::EventKind::kNames && !shows_revisions) return;
          if (options.follow) {
            printer.show(hosts[i], event);
            return endWithReader(context);
          }
          const std::lock_guard lock(mutex);
          past.emplace_back(hosts[i], event);
        };
        CCTL_TRY(const ops::HostConnection* host, fleet->await(hosts[i]));
        protocol::EventsRequest request{0, since.time, options.follow};
        if (since.is_ago) *request.since += host->ahead;
        for (const ServiceName& one : target ? target->services() : std::vector<ServiceName>())
          request.services.push_back(one.str());
        CCTL_CHECK(ops::streamEvents(*fleet, hosts[i], request, on_event));
        return protocol::Empty{};
      });
  std::stable_sort(past.begin(), past.end(),
                   [](const auto& a, const auto& b) { return a.second.at < b.second.at; });
  for (const auto& [host, event] : past) printer.show(host, event);
  return reportStreams(context, hosts, results, options.follow);
}

Run defineEvents(CLI::App& app) {
  auto options = std::make_shared<EventsOptions>();
  app.add_option("TARGET", options->target);
  addHostAsLimit(app);
  app.add_option("--since", options->since);
  app.add_flag("-f,--follow", options->follow);
  return [options](Context& context) { return runEvents(context, *options); };
}

// ---- resolve ---------------------------------------------------------------------------------

struct ResolveOptions {
  std::string name;
  bool consistent = false;
};

// Hosts that keep the registry are asked first: they are told of every change like all others, and
// there are few of them.
Result<ServiceEndpoints> resolve(ops::Operation& operation, const ServiceName& service,
                                 bool consistent) {
  const Inventory& inventory = operation.inventory();
  operation.fleet.begin(inventory.registry_hosts, ops::Need::kShim);
  if (consistent) return ops::readEndpoints(operation.registers, service);
  auto known = ops::knownEndpoints(operation, service, inventory.registry_hosts);
  if (known && known->revision != 0) return known;
  return ops::knownEndpoints(operation, service, ops::allHosts(inventory));
}

// Without a master the registry is not asked, so that `resolve` needs no quorum.
OutageReport outagesOfService(Context& context, ops::Operation& operation,
                              const ServiceName& service) {
  if (const auto fleet = context.fleet(); !context.inMaster() && !(fleet && (*fleet)->isWatched()))
    return {};
  const auto supervision = ops::readSupervision(operation.registers);
  if (!supervision) return {};
  const auto desired = ops::readDesired(operation.registers, service);
  if (!desired) return {};
  std::set<HostName> down;
  for (const auto& [host, mark] : supervision->down) down.insert(host);
  OutageReport report =
      outageReport(operation.inventory(), *supervision, {{service, *desired}}, down);
  std::erase_if(report.outages, [](const ops::Outage& outage) { return outage.notes.empty(); });
  return report;
}

Result<int> runResolve(Context& context, const ResolveOptions& options) {
  CCTL_TRY(const ServiceName service, asUsage(parseServiceName(options.name)));
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ServiceEndpoints endpoints, resolve(*operation, service, options.consistent));
  if (endpoints.revision == 0)
    return fail(Code::kNotFound, "{}: no such name in the registry of {}", service,
                operation->inventory().cluster);
  const OutageReport outages = outagesOfService(context, *operation, service);
  if (context.json()) {
    Json json = toJson(endpoints);
    if (outages.supervision.leader.term != 0) addOutageJson(outages, json);
    json["format"] = 1, json["service"] = service.str();
    context.printJson(json);
    return 0;
  }
  Table table({"INSTANCE", "HOST", "ADDRESS", "PORTS", "VERSION", "STATE"});
  for (const Endpoint& endpoint : endpoints.endpoints) {
    std::map<std::string, int> ports(endpoint.ports.begin(), endpoint.ports.end());
    table.add({endpoint.instance.text(), endpoint.host.str(), endpoint.address, portsText(ports),
               endpoint.version.str(), std::string(endpointStateName(endpoint.state))});
  }
  context.print(table.empty() ? "" : table.text(context.painter()));
  if (!outages.outages.empty()) context.print(outageText(outages, context.painter()));
  context.print(fmt::format("{}: {}, revision {}\n", service,
                            counted(endpoints.endpoints.size(), "endpoint"), endpoints.revision));
  return 0;
}

Run defineResolve(CLI::App& app) {
  auto options = std::make_shared<ResolveOptions>();
  app.add_option("NAME", options->name)->required();
  app.add_flag("--consistent", options->consistent);
  return [options](Context& context) {
    return forEachProcess(context, *options, &ResolveOptions::name, runResolve);
  };
}

}  // namespace

std::vector<Command> watchCommands() {
  return {
      looking({"logs", "Show the output of instances", "Monitoring", defineLogs, {}}),
      looking({"events",
               "Show crashes, starts, stops and operator requests",
               "Monitoring",
               defineEvents,
               {}}),
      looking({"resolve", "Show the endpoints of a service", "Monitoring", defineResolve, {}}),
  };
}

}  // namespace cctl::cli
