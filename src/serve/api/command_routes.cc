// The routes that run a read-only command of the CLI, and filter and page its output.
#include <deque>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "serve/api/handlers.h"

namespace cctl::serve {
namespace {

constexpr size_t kMostObjects = 10'000;  // of one command's output; the oldest are dropped
constexpr int kMostHistoryEntries = 1'000;

class CallbackSink final : public ops::EventSink {
 public:
  explicit CallbackSink(std::function<void(const ops::OpEvent&)> callback)
      : callback_(std::move(callback)) {}
  void onEvent(const ops::OpEvent& event) override {
    if (event.kind == ops::OpEventKind::kWarning || event.kind == ops::OpEventKind::kFailure)
      callback_(event);
  }

 private:
  std::function<void(const ops::OpEvent&)> callback_;
};

struct CommandOutput {
  std::deque<std::string> objects;
  std::vector<std::string> warnings;
};

bool isLaterThan(const std::string& object, WallTime time) {
  return parseTime(parseJson(object).value_or(Json::object()).value("at", "")).value_or(time) >
         time;
}

// The exit code is ignored, because the output says which hosts did not answer.
Result<CommandOutput> outputOf(const Call& call, const CommandCall& command,
                               std::optional<WallTime> until = std::nullopt) {
  CCTL_TRY(const auto threads, call.takeThreads(call.countHosts()));
  CommandOutput output;
  std::mutex mutex;
  CallbackSink warnings([&](const ops::OpEvent& event) {
    const std::lock_guard lock(mutex);
    output.warnings.push_back(about(event.subject, event.text));
  });
  CCTL_CHECK(call.api.runner.run(command, call.principal.name, warnings, call.gone,
                                 [&](const std::string& text) {
                                   if (until && isLaterThan(text, *until)) return;
                                   const std::lock_guard lock(mutex);
                                   output.objects.push_back(text);
                                   if (output.objects.size() > kMostObjects)
                                     output.objects.pop_front();
                                 }));
  return output;
}

Result<Json> objectOf(const Call& call, const CommandCall& command) {
  CCTL_TRY(const CommandOutput output, outputOf(call, command));
  if (output.objects.empty()) return fail(Code::kError, "'{}' printed nothing", command.text());
  return parseJson(output.objects.back());
}

// The command with the filter's target, and with the parameter `since` as an option.
Result<CommandCall> filteredCommand(const Call& call, const std::string& word) {
  if (call.filter.host) CCTL_CHECK(call.knownHost(call.filter.host->str()));
  if (const auto& name = call.filter.service)
    CCTL_CHECK(
        call.knownService(call.api.cluster.model().inventory()->processesOf(*name).front().str()));
  CommandCall command{{word}};
  if (call.filter.service) command.operands.push_back(call.filter.target());
  CCTL_CHECK(call.parameters.time("since", WallTime{}));
  if (call.parameters.has("since"))
    command.options.push_back("--since=" + call.parameters.text("since"));
  return command;
}

std::string limitOf(const Filter& filter) { return filter.host ? filter.host->str() : ""; }

// Keeps `limit` elements, after skipping `offset` from the end.
void keepNewest(Json& list, size_t offset, size_t limit) {
  auto& items = list.get_ref<Json::array_t&>();
  items.resize(items.size() - std::min(items.size(), offset));
  items.erase(items.begin(),
              items.end() - static_cast<std::ptrdiff_t>(std::min(items.size(), limit)));
}

Json objectsJson(const CommandOutput& output) {
  Json list = Json::array();
  for (const std::string& text : output.objects) list.push_back(Json::parse(text));
  return list;
}

void relayLogs(const Call& call, LogStream& stream, LogStream::Reader reader, std::string text,
               const http::BodyWriter& write) {
  constexpr Millis kLogGap{15};  // lines within it are sent together
  for (Deadline ping = Deadline::in(kPingEvery); call.isStillAuthorized(); text.clear()) {
    const auto grown = stream.next();
    text += stream.read(reader);
    if (ping.passed()) {
      text.insert(0, serverSentEvent("ping", "{}"));
      ping = Deadline::in(kPingEvery);
    }
    if (!write(text) || reader.has_ended || !pauseFor(kLogGap, call.gone)) return;
    awaitToken(*grown, ping, call.gone);
  }
  write(serverSentEvent("end", "{}"));
}

Answer followLogs(const Call& call, const CommandCall& command, int lines) {
  const std::set<Placed> instances = loggedInstances(call.api, call.filter);
  LogWish wish{command, call.principal.name, static_cast<size_t>(lines), instances.size()};
  if (!call.parameters.has("since")) {  // which means another time for each reader
    wish.key = command.text();
    for (const Placed& one : instances) wish.key += fmt::format(" {}@{}", one.instance, one.host);
    // A search warns of the former hosts that it cannot read, which is wrong once they are back.
    if (call.parameters.has("grep"))
      for (const auto snapshot = call.api.cluster.model().snapshot();
           const auto& [name, host] : snapshot->hosts)
        if (host->state != HostState::kUp) wish.key += fmt::format(" -{}", name);
  }
  const std::shared_ptr<LogStream> stream = call.api.log_streams.open(wish);
  if (!stream) return errorResponse(429, "too many different logs are being followed; close one");
  LogStream::Reader reader;
  const std::string last_lines = stream->join(reader);
  return eventStreamResponse([call, stream, reader, last_lines](const http::BodyWriter& write) {
    relayLogs(call, *stream, reader, last_lines, write);
  });
}

}  // namespace

std::set<Placed> loggedInstances(ApiState& api, const Filter& filter) {
  std::set<Placed> found;
  const auto summary = api.summaries.current();
  for (const auto& [name, service] : summary->services) {
    const ServiceName application = summary->snapshot->inventory->applicationOf(name);
    for (const InstanceRow& row : service.rows)
      if ((filter.covers(name.str(), row.host) || filter.covers(application.str(), row.host)) &&
          filter.index.value_or(row.index) == row.index)
        found.insert({{name, row.index}, HostName(std::string(row.host))});
  }
  return found;
}

Answer getStatus(const Call& call) {
  CCTL_TRY(const std::string state, call.parameters.choice("state", kConditionNames));
  CCTL_TRY(CommandCall command, filteredCommand(call, "status"));
  command.limit = limitOf(call.filter);
  CCTL_TRY(Json status, objectOf(call, command));
  Page page(call.filter);
  for (const Json& instance : status.at("instances"))
    if ((state.empty() || instance.at("state") == state) && page.wantsNext()) page.add(instance);
  return page.response("instances", std::move(status));
}

Answer getHistory(const Call& call) {
  CCTL_TRY(const int limit, call.parameters.number("limit", 20, 1, kMostHistoryEntries));
  CCTL_TRY(const int offset, call.parameters.number("offset", 0, 0, kMostHistoryEntries - limit));
  CommandCall command{{"history"}, {}, {fmt::format("--number={}", offset + limit)}};
  if (call.filter.service) command.operands.push_back(call.filter.target());
  Result<Json> history = objectOf(call, command);
  if (!history) {
    CCTL_CHECK(call.checkFilteredNames());  // only now, because a retired service has a history
    return fail(history.error());
  }
  keepNewest(history->at("entries"), static_cast<size_t>(offset), static_cast<size_t>(limit));
  return jsonResponse(*history);
}

Answer getEvents(const Call& call) {
  CCTL_TRY(CommandCall command, filteredCommand(call, "events"));
  command.limit = limitOf(call.filter);
  if (!call.parameters.has("since")) command.options.emplace_back("--since=1h");
  CCTL_TRY(const auto until, call.parameters.time("until", call.api.clock.wall()));
  CCTL_TRY(const CommandOutput output, outputOf(call, command, until));
  Json events = objectsJson(output);
  keepNewest(events, call.filter.offset, call.filter.limit);
  return jsonResponse({{"format", 1},
                       {"total", output.objects.size()},
                       {"offset", call.filter.offset},
                       {"events", std::move(events)},
                       {"warnings", output.warnings}});
}

Answer getLogs(const Call& call) {
  if (!call.filter.service && !call.filter.host)
    return fail(Code::kUsage, "logs need the parameter service or host");
  CCTL_TRY(const bool follow, call.parameters.flag("follow"));
  const int most = static_cast<int>(kMostObjects);
  CCTL_TRY(const int lines,
           call.parameters.number("lines", call.parameters.has("since") ? most : 100, 0, most));
  CCTL_TRY(CommandCall command, filteredCommand(call, "logs"));
  command.options.push_back(fmt::format("--lines={}", lines));
  if (call.filter.host) command.options.push_back("--host=" + call.filter.host->str());
  const WallTime now = call.api.clock.wall();
  CCTL_TRY(const auto since, call.parameters.time("since", now));
  CCTL_TRY(const auto until, call.parameters.time("until", now));
  if (since && until && *until < *since)
    return fail(Code::kUsage, "the range ends before it begins");
  for (const char* name : {"until", "grep"})
    if (!call.parameters.text(name).empty())
      command.options.push_back(fmt::format("--{}={}", name, call.parameters.text(name)));
  if (follow && call.parameters.has("until"))
    return fail(Code::kUsage, "follow cannot be combined with until");
  if (follow) {
    command.options.emplace_back("--follow");
    return followLogs(call, command, lines);
  }
  CCTL_TRY(const CommandOutput output, outputOf(call, command));
  return jsonResponse(
      {{"format", 1}, {"lines", objectsJson(output)}, {"warnings", output.warnings}});
}

Answer getAlerts(const Call& call) {
  CCTL_TRY(const Json alerts, objectOf(call, {{"alerts"}}));
  return jsonResponse(alerts);
}

Answer getDependencies(const Call& call) {
  CCTL_TRY(const bool reverse, call.parameters.flag("reverse"));
  CCTL_TRY(CommandCall command, filteredCommand(call, "deps"));
  if (reverse) command.options.emplace_back("--reverse");
  CCTL_TRY(Json graph, objectOf(call, command));
  const auto summary = call.api.summaries.current();
  for (Json& service : graph.at("services")) {
    const auto found =
        summary->services.find(ServiceName(service.at("service").get<std::string>()));
    service["health"] = serviceHealthName(
        found != summary->services.end() ? found->second.health : ServiceHealth::kUndeployed);
  }
  return jsonResponse(graph);
}

}  // namespace cctl::serve
