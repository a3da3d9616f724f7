#include "ops/engine/evidence.h"

#include <sys/stat.h>
#include <unistd.h>

#include <climits>
#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "model/core/output_mask.h"
#include "ops/core/difference.h"
#include "ops/core/probe.h"
#include "protocol/events.h"
#include "protocol/logs.h"

namespace cctl::ops {
namespace {

constexpr int kOutputLines = 500;
constexpr size_t kMostInstances = 20;  // that are asked about; failures.json has them all

// 20261124T153012Z
std::string stamp(WallTime at) {
  std::string text = formatTime(at);
  text = text.substr(0, text.find('.'));
  std::erase_if(text, [](char c) { return c == '-' || c == ':' || c == 'Z'; });
  return text + "Z";
}

// Keeps the newest directories of evidence. Anything else in `parent` is left alone.
void removeOldEvidence(const std::string& parent) {
  constexpr size_t kKeptDirectories = 50;
  std::multimap<std::pair<time_t, long>, std::string, std::greater<>> newest_first;
  for (const std::string& name : listDir(parent).value_or(std::vector<std::string>())) {
    const std::string path = parent + "/" + name;
    struct stat file {};
    if (::lstat((path + "/timeline.jsonl").c_str(), &file) == 0 &&
        ::lstat((path + "/failures.json").c_str(), &file) == 0)
      newest_first.emplace(std::pair(file.st_mtim.tv_sec, file.st_mtim.tv_nsec), path);
  }
  size_t seen = 0;
  for (const auto& [time, path] : newest_first)
    if (++seen > kKeptDirectories) [[maybe_unused]]
      const auto removed = removeTree(path);
}

Result<std::string> makeDirectory(const Intent& intent, const std::string& parent) {
  CCTL_CHECK(makeDirs(parent, 0700));
  const std::string base = fmt::format("{}/{}-{}-{}", parent, intent.service(),
                                       intent.setting.version, stamp(SystemClock().wall()));
  for (int turn = 1; turn < 100; ++turn) {
    const std::string path = turn == 1 ? base : fmt::format("{}-{}", base, turn);
    if (::mkdir(path.c_str(), 0700) != 0) {
      if (errno == EEXIST) continue;
      return failErrno(errno, path);
    }
    char absolute[PATH_MAX];
    return ::realpath(path.c_str(), absolute) ? std::string(absolute) : path;
  }
  return fail(Code::kError, "{}: there are too many of that name", base);
}

std::string summary(const Operation& operation, const Planned& planned, WallTime begun,
                    const Error& cause, const std::vector<InstanceFailure>& failures) {
  const std::string& previous = planned.snapshot.desired.version;
  std::string text =
      fmt::format("{} {}, before it {}\ncommand  {}\nby       {}\nbegun    {}\nfailed   {}\n\n{}\n",
                  planned.intent.service(), planned.intent.setting.version,
                  previous.empty() ? "nothing" : previous, operation.command + operation.remark,
                  operation.identity.text(), formatTime(begun), formatTime(SystemClock().wall()),
                  cause.message);
  if (failures.size() < 2) return text;  // a lone one is the cause
  text += "\nall failed instances:\n";
  for (const InstanceFailure& failure : failures) text += fmt::format("  {}\n", failure.text());
  return text;
}

std::string failuresText(const std::vector<InstanceFailure>& failures) {
  Json list = Json::array();
  for (const InstanceFailure& failure : failures)
    list.push_back({{"instance", failure.id.text()},
                    {"host", failure.host.str()},
                    {"problem", failure.problem},
                    {"unreachable", failure.unreachable},
                    {"health_answer", failure.health_answer},
                    {"exit", failure.exit ? protocol::encode(*failure.exit) : Json()}});
  return dumpJsonPretty({{"format", 1}, {"failures", list}}) + "\n";
}

Result<void> put(const std::string& path, const Result<std::string>& text, const OutputMask& mask) {
  return replaceFile(path,
                     mask.apply(text ? *text : "cannot be had: " + text.error().message + "\n"),
                     0600, Sync::kNo);
}

// The payloads of the items of a reply.
template <typename Reply, typename Request>
Result<std::vector<std::string>> itemsFrom(const HostConnection& host, const Request& request) {
  std::vector<std::string> items;
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    if (frame.kind == protocol::FrameKind::kData || !std::is_same_v<Request, protocol::LogsRequest>)
      items.push_back(frame.payload);
    return {};
  };
  CCTL_CHECK(host.shim->call<Reply>(request, Deadline::in(kRequestTimeout), nullptr, on_item));
  return items;
}

// A host may send anything, and that must not end a rollback.
Json itemsAbout(const InstanceId& id, const std::vector<std::string>& items) {
  Json list = Json::array();
  for (const std::string& item : items)
    if (const Json json = parseJson(item).value_or(Json());
        json.is_object() && json.value("service", Json()) == id.service.str() &&
        json.value("index", Json()) == id.index)
      list.push_back(json);
  return list;
}

// `old` and `fresh` are the generations before and in the rollout; 0: there is none.
Result<void> describeInstance(Operation& operation, const Placed& where, int old, int fresh,
                              WallTime begun, std::vector<std::string> secrets,
                              const std::string& directory) {
  const InstanceId& id = where.instance;
  const auto host = operation.fleet.await(where.host);
  if (!host) return {};  // failures.json says why
  const std::string own = fmt::format("{}/{}-{}-{}", directory, where.host, id.service, id.index);
  CCTL_CHECK(makeDirs(own, 0700));
  // The log also has the output of the old generation, which may have had other values.
  const auto before = old == 0 ? protocol::GenerationSpec() : generationOn(operation, where, old);
  const auto after =
      fresh == 0 ? protocol::GenerationSpec() : generationOn(operation, where, fresh);
  for (const auto* spec : {&before, &after})
    if (*spec) secrets.insert(secrets.end(), (*spec)->secrets.begin(), (*spec)->secrets.end());
  const OutputMask mask(secrets);
  const auto status =
      itemsFrom<protocol::HostStatus>(**host, protocol::StatusRequest{id.service.str()});
  CCTL_CHECK(put(own + "/status.json", status.transform([&](const auto& all) {
    return dumpJsonPretty(itemsAbout(id, all)) + "\n";
  }),
                 mask));
  protocol::LogsRequest logs;
  logs.instance = operation.ref(id);
  logs.lines = kOutputLines;
  CCTL_CHECK(put(own + "/output.log",
                 itemsFrom<protocol::Empty>(**host, logs).transform([](const auto& all) {
                   return fmt::format("{}", fmt::join(all, ""));
                 }),
                 mask));
  const auto events =
      itemsFrom<protocol::Empty>(**host, protocol::EventsRequest{0, begun + (*host)->ahead, false});
  CCTL_CHECK(put(own + "/events.jsonl", events.transform([&](const auto& all) {
    std::string text;
    for (const Json& event : itemsAbout(id, all)) text += dumpJson(event) + "\n";
    return text;
  }),
                 mask));
  return put(own + "/config.diff", before.and_then([&](const auto& then) -> Result<std::string> {
    if (old == 0 || fresh == 0) return "there are no two generations to compare\n";
    CCTL_CHECK(after);
    const std::string text = diffOf(then, *after);
    return text.empty() ? "no difference\n" : text;
  }),
             mask);
}

// The rollout's secrets, and the hidden variables of the hosts with a failure. An instance that
// never started has no generation that would list them.
std::vector<std::string> valuesToMask(const RunSetting& setting, const Results& results) {
  std::set<std::string> values;
  for (const auto& [name, value] : setting.context->secrets) values.insert(value);
  for (const InstanceFailure& one : results.failures)
    for (std::string& value : secretVariableValues(*setting.inventory, *setting.manifest, one.host))
      values.insert(std::move(value));
  for (const auto& [name, value] : setting.manifest->env)
    if (setting.manifest->secrets.contains(name) && !value.text.empty()) values.insert(value.text);
  return {values.begin(), values.end()};
}

}  // namespace

void Timeline::onEvent(const OpEvent& event) {
  {
    const std::lock_guard lock(mutex_);
    events_.emplace_back(SystemClock().wall(), event);
  }
  next_.onEvent(event);
}

std::string Timeline::jsonLines() const {
  const std::lock_guard lock(mutex_);
  std::string text;
  for (const auto& [at, event] : events_)
    text += dumpJson({{"at", formatTime(at)},
                      {"kind", kEventKindNames.at(static_cast<size_t>(event.kind))},
                      {"subject", event.subject},
                      {"text", event.text}}) +
            "\n";
  return text;
}

Result<std::string> writeEvidence(Operation& operation, const Planned& planned,
                                  const Results& results, const Error& cause,
                                  const Timeline& timeline, const std::string& parent) {
  CCTL_TRY(const std::string directory, makeDirectory(planned.intent, parent));
  const std::vector<std::string> secrets = valuesToMask(planned.intent.setting, results);
  const OutputMask mask(secrets);
  CCTL_CHECK(put(directory + "/summary.txt",
                 summary(operation, planned, timeline.begun, cause, results.failures), mask));
  CCTL_CHECK(put(directory + "/failures.json", failuresText(results.failures), mask));
  CCTL_CHECK(put(directory + "/timeline.jsonl", timeline.jsonLines(), mask));
  std::map<InstanceId, int> old, fresh;
  for (const OldGeneration& one : itemsOf<StopStep>(planned.plan)) old[one.id] = one.generation;
  for (const auto& [id, running] : results.started) fresh[id] = running.generation;
  for (size_t i = 0; i < std::min(kMostInstances, results.failures.size()); ++i)
    if (const InstanceFailure& one = results.failures[i]; !one.unreachable)
      CCTL_CHECK(describeInstance(operation, {one.id, one.host}, old[one.id], fresh[one.id],
                                  timeline.begun, secrets, directory));
  removeOldEvidence(parent);
  return directory;
}

}  // namespace cctl::ops
