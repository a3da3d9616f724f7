#include "model/parse/read_workload.h"

#include <algorithm>
#include <csignal>

#include "model/config/commands.h"
#include "model/core/capabilities.h"
#include "model/core/schedule.h"
#include "model/core/signals.h"
#include "model/parse/reader.h"

namespace cctl {
namespace {

constexpr Millis kDeployHookTimeout = std::chrono::minutes(10);
constexpr Millis kInstanceCommandTimeout = std::chrono::seconds(30);
constexpr Millis kLongestCommand = std::chrono::hours(24);
constexpr Millis kLongestJob = std::chrono::hours(24 * 30);
constexpr size_t kMaxListItems = 64;  // of `shared` and of `tags`
constexpr size_t kMaxTagBytes = 512;

Result<std::string> parseCapability(std::string_view text) {
  std::string name = toLowerAscii(text);
  if (name.starts_with("cap_")) name.erase(0, 4);
  if (capabilityNumber(name)) return name;
  return fail(Code::kBadInput, "\"{}\" is not a capability; {}", printable(text),
              spellingHint(name, {kCapabilityNames.begin(), kCapabilityNames.end()},
                           "use a name from capabilities(7), such as net_bind_service"));
}

Result<std::string> parseSharedPath(std::string_view text) {
  if (isPathBelow(text) && !text.contains("{{")) return std::string(text);
  return fail(
      Code::kBadInput,
      "\"{}\" is not a path inside the release; use a relative path such as public/uploads, "
      "without \"..\", a trailing '/' or template tags",
      printable(text));
}

Result<std::string> parseServiceTag(std::string_view text) {
  const bool control =
      std::any_of(text.begin(), text.end(), [](unsigned char c) { return c < ' '; });
  if (!text.empty() && text.size() <= kMaxTagBytes && !control) return std::string(text);
  return fail(Code::kBadInput, "a tag must be one line of 1 to {} bytes", kMaxTagBytes);
}

Result<std::string> parseCronText(std::string_view text) {
  CCTL_CHECK(parseCron(text));
  return std::string(text);
}

Result<std::string> parseTimeZoneName(std::string_view text) {
  CCTL_CHECK(checkTimeZoneName(text));
  return std::string(text);
}

std::optional<Millis> readTimeout(MapReader& map, Millis most) {
  const Node* node = map.find("timeout");
  if (node == nullptr) return std::nullopt;
  return readDuration(*node, map.nameOf("timeout"), Millis(100), most, map.problems());
}

class WorkloadReader {
 public:
  WorkloadReader(MapReader& map, Manifest& manifest)
      : map_(map), manifest_(manifest), problems_(map.problems()) {}

  void read() {
    if (const Node* node = map_.find("release"))
      manifest_.has_release =
          readChoice<bool>(*node, "release", {{"required", true}, {"none", false}}, problems_)
              .value_or(true);
    if (const Node* node = map_.find("workdir")) readWorkdir(*node);
    if (const Node* node = map_.find("shared")) readShared(*node);
    if (const Node* node = map_.find("capabilities")) {
      manifest_.capabilities =
          readUniqueList(*node, "capabilities", "[net_bind_service]", parseCapability);
      std::sort(manifest_.capabilities.begin(), manifest_.capabilities.end());
    }
    if (const Node* node = map_.find("tags"))
      manifest_.tags = readUniqueList(*node, "tags", "[public, v2]", parseServiceTag);
    if (const Node* node = map_.find("hooks")) readHooks(*node);
    if (const Node* node = map_.find("check"))
      manifest_.check = readHook(*node, "check", kInstanceCommandTimeout);
    if (const Node* node = map_.find("reload")) readReload(*node);
    if (const Node* node = map_.find("schedule"))
      manifest_.schedule = readSchedule(*node, "schedule", problems_);
    if (const Node* node = map_.find("failover")) readFailover(*node);
    if (const Node* node = map_.find("stateful"))
      manifest_.stateful = readTruth(*node, "stateful", problems_).value_or(false);

    if (!manifest_.has_release) checkWithoutRelease();
    if (manifest_.isJob()) checkJob();
    if (manifest_.isTask()) addTaskHook();
    if (manifest_.isJob() || manifest_.stateful) requireOneProcess();
  }

 private:
  std::vector<std::string> readUniqueList(const Node& node, std::string_view what,
                                          std::string_view example,
                                          Result<std::string> (*parse)(std::string_view)) {
    std::vector<std::string> values;
    if (!readList(node, what, example, problems_)) return values;
    if (node.items().size() > kMaxListItems) {
      problems_.add(node.where(), fmt::format("{}: more than {} items", what, kMaxListItems),
                    "shorten the list");
      return values;
    }
    for (const Node& item : node.items()) {
      auto value = readParsed(item, what, parse, problems_);
      if (!value) continue;
      if (std::find(values.begin(), values.end(), *value) == values.end())
        values.push_back(std::move(*value));
      else
        problems_.add(item.where(), fmt::format("{}: {} is named twice", what, printable(*value)),
                      "remove one");
    }
    return values;
  }

  void readWorkdir(const Node& node) {
    const auto text = readText(node, "workdir", problems_);
    if (!text) return;
    if (*text == "release" && !manifest_.has_release)
      problems_.add(node.where(), "workdir: release cannot be combined with `release: none`",
                    "use data or an absolute path");
    else if (*text == "release" || *text == "data")
      manifest_.workdir = TemplateText{"{{" + *text + "_dir}}", node.where()};
    else if (text->starts_with('/') || text->starts_with("{{"))
      manifest_.workdir = TemplateText{*text, node.where()};
    else
      problems_.add(
          node.where(),
          fmt::format("workdir: \"{}\" is not release, data or an absolute path", printable(*text)),
          spellingHint(*text, {"release", "data"},
                       "for a directory of the release, write \"{{release_dir}}/app\""));
  }

  void readShared(const Node& node) {
    manifest_.shared = readUniqueList(node, "shared", "[uploads]", parseSharedPath);
    for (const Node& item : node.items())
      for (const std::string& outer : manifest_.shared)
        if (item.text().starts_with(outer + "/") && isPathBelow(item.text()))
          problems_.add(item.where(),
                        fmt::format("shared: {} lies inside {}, which is shared too",
                                    printable(item.text()), printable(outer)),
                        "remove one");
  }

  void readHooks(const Node& node) {
    MapReader hooks(node, "service:hooks", problems_);
    const auto hook = [&](std::string_view key, Millis timeout) {
      const Node* found = hooks.find(key);
      return found == nullptr ? std::nullopt : readHook(*found, hooks.nameOf(key), timeout);
    };
    manifest_.hooks.pre_deploy = hook("pre_deploy", kDeployHookTimeout);
    manifest_.hooks.post_deploy = hook("post_deploy", kDeployHookTimeout);
    manifest_.hooks.pre_start = hook("pre_start", kInstanceCommandTimeout);
    manifest_.hooks.pre_stop = hook("pre_stop", kInstanceCommandTimeout);
    hooks.finish();
  }

  // [PROGRAM, ...] or {run: [PROGRAM, ...], timeout: DURATION}
  std::optional<HookCommand> readHook(const Node& node, const std::string& what, Millis timeout) {
    if (!node.isMap())
      return HookCommand{readCommand(node, what, problems_, "[bin/task]"), timeout};
    MapReader map(node, "service:" + what, problems_);
    const Node* run = map.require("run", "`run: [bin/task]`");
    timeout = readTimeout(map, kLongestCommand).value_or(timeout);
    map.finish();
    if (run == nullptr) return std::nullopt;
    return HookCommand{readCommand(*run, what + ".run", problems_, "[bin/task]"), timeout};
  }

  void readReload(const Node& node) {
    const Node* signal = node.find("signal");
    const Node* run = node.find("run");
    if ((signal == nullptr) == (run == nullptr))
      problems_.add(node.where(), "reload needs exactly one of signal and run",
                    "use {signal: HUP} or {run: [bin/reload]}");
    if (!node.isMap()) return;
    MapReader map(node, "service:reload", problems_);
    ReloadMethod& reload = manifest_.reload.emplace();
    if (map.find("signal") != nullptr)
      reload.signal = readParsed(*signal, "reload.signal", parseSignal, problems_);
    const auto timeout = readTimeout(map, kLongestCommand);
    if (map.find("run") != nullptr)
      reload.command = HookCommand{readCommand(*run, "reload.run", problems_, "[bin/reload]"),
                                   timeout.value_or(kInstanceCommandTimeout)};
    map.finish();
    if (timeout && run == nullptr)
      problems_.add(node.find("timeout")->where(), "reload.timeout applies only to reload.run",
                    "remove it");
    if (const int number = reload.signal.value_or(0); number == SIGKILL || number == SIGSTOP)
      problems_.add(signal->where(),
                    fmt::format("reload.signal: a process cannot handle {}", signal->text()),
                    "use the signal that the program documents, such as HUP or USR2");
  }

  // true, false or {after: DURATION}
  void readFailover(const Node& node) {
    if (!node.isMap()) {
      if (parseDuration(node.text()))
        problems_.add(node.where(), "failover: expected true, false or a map",
                      fmt::format("write {{after: {}}}", node.text()));
      else if (readTruth(node, "failover", problems_).value_or(false))
        manifest_.failover = FailoverPolicy{};
      return;
    }
    FailoverPolicy policy;
    MapReader map(node, "service:failover", problems_);
    if (const Node* after = map.find("after"))
      policy.after = readDuration(*after, "failover.after", Millis(0), kLongestCommand, problems_)
                         .value_or(policy.after);
    map.finish();
    manifest_.failover = policy;
  }

  const Location& locationOf(std::string_view key) const {
    const Node* node = manifest_.source.find(key);
    return node != nullptr ? node->where() : manifest_.where;
  }

  void checkWithoutRelease() {
    if (!manifest_.shared.empty())
      problems_.add(locationOf("shared"), "shared cannot be combined with `release: none`",
                    "remove it, and point the program at {{data_dir}}");
    for (const std::vector<TemplateText>* command : commandsOf(manifest_)) {
      if (command->empty()) continue;
      const TemplateText& program = command->front();
      if (program.text.starts_with('/') || program.text.starts_with("{{") ||
          !program.text.contains('/'))
        continue;
      problems_.add(program.where,
                    fmt::format("\"{}\" is a path in the release, but the service has `release: "
                                "none`",
                                printable(program.text)),
                    "use an absolute path, or a name to look up in PATH");
    }
  }

  void checkJob() {
    const Place& place = manifest_.place;
    if (place.group.empty() ? place.hosts.size() > 1 || place.per_host != 1 : !place.count)
      problems_.add(place.where, "place: a job has one instance on one host, or a count of shards",
                    "name one host, or a group with a count");
    if (place.count > 1 && (manifest_.isTask() || manifest_.isGuest()))
      problems_.add(place.where,
                    fmt::format("place: {} has no shards",
                                manifest_.isTask() ? "a task" : "a job with data_of"),
                    "write count: 1");
    if (manifest_.isTask() && manifest_.schedule->retries > 0)
      problems_.add(locationOf("schedule"), "schedule.retries does not apply to a task",
                    "remove it; a deploy that fails can be repeated");
    // After a failover, its old host must not run it again when it boots.
    if (manifest_.failover && manifest_.source.find("boot") == nullptr) manifest_.boot_waits = true;
    for (const char* key : {"ports", "health", "restart", "reload", "on_change"}) {
      const Node* node = manifest_.source.find(key);
      if (node != nullptr && !node->members().empty())
        problems_.add(node->where(), fmt::format("{} does not apply to a job", key),
                      "remove it, or remove schedule");
    }
    if (manifest_.hooks.pre_stop)
      problems_.add(locationOf("hooks"), "hooks.pre_stop does not apply to a job",
                    "remove it, or remove schedule");
  }

  void addTaskHook() {
    if (manifest_.hooks.pre_deploy || manifest_.hooks.pre_start)
      problems_.add(locationOf("hooks"), "a task cannot have pre_deploy or pre_start",
                    "make that command a part of `run`, or a task of its own");
    manifest_.hooks.pre_deploy = {.timeout =
                                      manifest_.schedule->timeout.value_or(kDeployHookTimeout)};
  }

  // An instance with data never runs on two hosts, and twice on one only if the manifest asks for
  // that.
  void requireOneProcess() {
    if (manifest_.failover && (manifest_.stateful || manifest_.isTask()))
      problems_.add(locationOf("failover"),
                    manifest_.stateful ? "failover: a stateful service cannot fail over, because "
                                         "its data stays on the lost host"
                                       : "failover: a task runs only during a deploy",
                    "remove failover, and move it with `clusterctl migrate` when needed");
    const Node* upgrade = manifest_.source.find("upgrade");
    const Node* order = upgrade != nullptr ? upgrade->find("order") : nullptr;
    if (order != nullptr && order->text() == "start-first") {
      const Node* backup = manifest_.source.find("backup");
      const bool is_database = manifest_.source.find("primary") != nullptr ||
                               (backup != nullptr && backup->find("database") != nullptr);
      if (!manifest_.isJob() && !is_database) return;
      problems_.add(order->where(),
                    fmt::format("upgrade.order: start-first would run two processes of {} in one "
                                "data directory",
                                manifest_.isJob() ? "a job" : "a database server"),
                    "remove it, or use stop-first");
    }
    manifest_.upgrade.order = UpgradeOrder::kStopFirst;
  }

  MapReader& map_;
  Manifest& manifest_;
  Problems& problems_;
};

}  // namespace

JobSchedule readSchedule(const Node& node, const std::string& what, Problems& problems) {
  if (!node.isMap()) return {readParsed(node, what, parseCronText, problems).value_or("")};
  JobSchedule schedule;
  MapReader map(node, "service:" + what, problems);
  if (const Node* cron = map.require("cron", "`cron: \"30 2 * * *\"`"))
    schedule.cron = readParsed(*cron, what + ".cron", parseCronText, problems).value_or("");
  if (const Node* zone = map.find("timezone"))
    schedule.timezone =
        readParsed(*zone, what + ".timezone", parseTimeZoneName, problems).value_or("UTC");
  schedule.timeout = readTimeout(map, kLongestJob);
  if (const Node* retries = what == "schedule" ? map.find("retries") : nullptr)
    schedule.retries =
        static_cast<int>(readInteger(*retries, "schedule.retries", 0, 100, problems).value_or(0));
  map.finish();
  return schedule;
}

void readWorkload(MapReader& map, Manifest& manifest) { WorkloadReader(map, manifest).read(); }

}  // namespace cctl
