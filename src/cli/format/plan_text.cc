#include "cli/format/plan_text.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "model/core/node_set.h"
#include "model/core/text_diff.h"
#include "ops/runs/work_in_progress.h"

namespace cctl::cli {
namespace {

struct Mark {
  const char* sign;
  Style style;
};

Mark markOf(ChangeKind kind) {
  switch (kind) {
    case ChangeKind::kStart:
      return {"+", Style::kGood};
    case ChangeKind::kReplace:
    case ChangeKind::kReload:
    case ChangeKind::kMove:
      return {"~", Style::kWarn};
    case ChangeKind::kRemove:
    case ChangeKind::kStray:
      break;
  }
  return {"-", Style::kBad};
}

std::string placeText(const PlannedChange& change) {
  if (change.from) return fmt::format("from {} to {}", *change.from, change.host);
  return fmt::format("on {}", change.host);
}

// Each step in a few words; without its instances, which the changes name.
// Programs read these words in the JSON output, so they stay as they were released.
struct StepWords {
  std::string operator()(const StartStep&) const { return "start, wait until ready"; }
  std::string operator()(const ObserveStep& step) const {
    return step.duration.count() > 0 ? "observe " + humanDuration(step.duration)
                                     : "check that all are ready";
  }
  std::string operator()(const RestartStep&) const { return "restart"; }
  std::string operator()(const PublishStep&) const { return "publish"; }
  std::string operator()(const WithdrawStep&) const { return "withdraw"; }
  std::string operator()(const DrainStep& step) const {
    return "drain up to " + humanDuration(step.most);
  }
  std::string operator()(const StopStep&) const { return "stop the old"; }
  std::string operator()(const ForgetStep&) const { return "remove from the host"; }
  std::string operator()(const MarkStep&) const { return "record"; }
  std::string operator()(const ReloadStep& step) const {
    return step.items.front().difference.isUpdate() ? "store the settings, without a restart"
                                                   : "reload";
  }
  std::string operator()(const RestoreDataStep& step) const {
    return "restore snapshot " + step.source.snapshot.shortId();
  }
  std::string operator()(const CopyDataStep&) const { return "copy and verify the data"; }
  std::string operator()(const CommitMoveStep& step) const {
    return step.items.front().from == step.items.front().to ? "publish" : "switch to the new host";
  }
  template <typename Other>
  std::string operator()(const Other& step) const {
    return std::string(stepName(step));
  }
};

// For people, the steps of a replacement also say which processes they act on.
struct StepPhrases : StepWords {
  using StepWords::operator();
  std::string operator()(const StartStep&) const {
    return "start the new processes, and wait until they are ready";
  }
  std::string operator()(const ObserveStep& step) const {
    return step.duration.count() > 0 ? "observe them for " + humanDuration(step.duration)
                                     : "check that the new ones are still ready";
  }
  std::string operator()(const PublishStep&) const { return "send clients to them"; }
  std::string operator()(const WithdrawStep&) const { return "withdraw the endpoints"; }
  std::string operator()(const DrainStep& step) const {
    return "drain the old processes for up to " + humanDuration(step.most);
  }
  std::string operator()(const StopStep&) const { return "stop the old ones"; }
};

// Only what the shim reads changes, so the process is not told.
bool isUpdate(const PlannedChange& change) {
  return change.kind == ChangeKind::kReload && change.files.empty();
}

std::string actionText(const PlanInput& input, const PlannedChange& change) {
  if (isUpdate(change)) return "update, without a restart";
  if (change.kind == ChangeKind::kRemove) return "stop and remove";
  if (change.kind == ChangeKind::kStray) return "stop and remove version " + change.version.str();
  const bool keeps_version = std::ranges::any_of(input.observed, [&](const ObservedInstance& one) {
    return one.id == change.id && one.current && one.version == change.version;
  });
  return fmt::format("{}{} version {}", changeName(change.kind),
                     change.kind == ChangeKind::kReplace && keeps_version ? ", keeping" : " with",
                     change.version);
}

std::string changeText(const PlanInput& input, const PlannedChange& change,
                       const Painter& painter) {
  const Mark mark = markOf(change.kind);
  const std::string line =
      fmt::format("  {} {} {}: {} ({})", mark.sign, change.id, placeText(change),
                  actionText(input, change), reasonsText(change));
  return painter.paint(mark.style, printable(line)) + "\n";
}

// The lines that change and where they are, without those around them.
std::string changedLines(const std::string& diff) {
  std::string changed;
  for (size_t at = 0; at < diff.size();) {
    const size_t end = std::min(diff.find('\n', at), diff.size() - 1) + 1;
    if (diff[at] != ' ') changed += diff.substr(at, end - at);
    at = end;
  }
  return changed;
}

std::string paintedDiff(const std::string& diff, const Painter& painter) {
  std::string text;
  for (size_t at = 0; at < diff.size();) {
    const size_t end = std::min(diff.find('\n', at), diff.size());
    const std::string line = printable(diff.substr(at, end - at));
    const Style style = diff.compare(at, 2, "@@") == 0 ? Style::kDim
                        : diff[at] == '+'              ? Style::kGood
                        : diff[at] == '-'              ? Style::kBad
                                                       : Style::kPlain;
    text += painter.paint(style, line) + "\n";
    at = end + 1;
  }
  return text;
}

}  // namespace

std::string_view changeVerb(const PlannedChange& change) {
  return isUpdate(change) ? "update" : changeName(change.kind);
}

std::vector<FileDiff> diffsOf(const std::string& instance,
                              const std::vector<FileDifference>& files) {
  std::vector<FileDiff> diffs;
  for (const FileDifference& file : files)
    diffs.push_back({instance, file.path,
                     unifiedDiff(file.is_new ? "/dev/null" : file.path + " (runs now)",
                                 file.path + " (planned)", file.before, file.after)});
  return diffs;
}

std::string diffText(const std::vector<FileDiff>& diffs, const Painter& painter) {
  struct Group {
    const FileDiff* first;
    std::string changed;
    std::vector<std::string> instances;
    bool is_uniform = true;  // also in the unchanged lines
  };
  std::vector<Group> groups;
  for (const FileDiff& diff : diffs) {
    const std::string changed = changedLines(diff.text);
    auto group = std::find_if(groups.begin(), groups.end(), [&](const Group& one) {
      return one.first->path == diff.path && one.changed == changed;
    });
    if (group == groups.end()) group = groups.insert(group, {&diff, changed, {}});
    group->instances.push_back(diff.instance);
    group->is_uniform &= group->first->text == diff.text;
  }
  std::string text;
  for (const Group& group : groups) {
    std::string title = fmt::format("{}: {}", foldNodeSet(group.instances), group.first->path);
    if (!group.is_uniform) title += fmt::format(" (unchanged lines of {})", group.first->instance);
    text += painter.paint(Style::kBold, printable(title)) + "\n" +
            paintedDiff(group.first->text, painter);
  }
  return text;
}

std::string diffText(const std::vector<PlannedChange>& changes, const Painter& painter) {
  std::vector<FileDiff> all;
  for (const PlannedChange& change : changes)
    for (FileDiff& diff : diffsOf(change.id.text(), change.files)) all.push_back(std::move(diff));
  return diffText(all, painter);
}

// Saved plans are compared by their reasons, so the stored words must stay as they were released.
std::string reasonsText(const PlannedChange& change) {
  constexpr std::string_view kVariable = "environment ";
  std::vector<std::string> reasons = change.why;
  for (std::string& reason : reasons)
    if (reason.starts_with(kVariable))
      reason = fmt::format("environment variable {} changed", reason.substr(kVariable.size()));
  return fmt::format("{}", fmt::join(reasons, "; "));
}

template <typename Wording>
std::vector<std::string> wordsOfSteps(const Wave& wave) {
  std::vector<std::string> words;
  for (const Step& step : wave.steps) words.push_back(std::visit(Wording{}, step));
  if (!wave.watched.empty())
    words.push_back("watch until published for " + humanDuration(wave.watch));
  return words;
}

std::string stepsText(const Wave& wave) {
  return fmt::format("{}", fmt::join(wordsOfSteps<StepPhrases>(wave), " → "));
}

std::string planText(const PlanInput& input, const Plan& plan, const Painter& painter,
                     bool shows_steps) {
  std::string text;
  Plan strays;
  strays.strays = plan.strays;
  for (const PlannedChange& change : changesOf(input, strays))
    text += changeText(input, change, painter);
  for (size_t i = 0; i < plan.waves.size(); ++i) {
    const std::vector<PlannedChange> changes = changesOf(input, plan.waves[i]);
    const std::string steps = stepsText(plan.waves[i]);
    const bool repeats = i > 0 && steps == stepsText(plan.waves[i - 1]);
    std::string title = fmt::format("  wave {} of {}", i + 1, plan.waves.size());
    if (shows_steps) title += ": " + (repeats ? "the same steps" : steps);
    text += painter.paint(Style::kDim, title) + "\n";
    if (changes.empty()) text += "    " + plan.waves[i].title + "\n";
    for (const PlannedChange& change : changes) text += "  " + changeText(input, change, painter);
  }
  for (const InstanceId& id : plan.held) text += fmt::format("    {}: stays stopped\n", id);
  if (!plan.kept.empty())
    text += fmt::format("    {} unchanged\n", counted(plan.kept.size(), "instance"));
  return text;
}

std::string dependantsText(const std::vector<ops::DependantChange>& dependants) {
  std::string text;
  for (const ops::DependantChange& change : dependants) {
    std::vector<std::string> names;
    size_t most = 0;
    for (const auto& [id, count] : change.instances) {
      names.push_back(id.text());
      most = std::max(most, count);
    }
    text += fmt::format("    {}: its config follows the changed endpoints", foldNodeSet(names));
    if (change.action != OnChange::kNone)
      text += change.action == OnChange::kRestart ? ", and it restarts" : ", and it is reloaded";
    if (names.size() > change.batch) text += fmt::format(", {} at a time", change.batch);
    if (change.most_restarts > names.size())
      text += fmt::format("; up to {} restarts, which `reload`, `connect` or `on_change: none` avoids",
                          change.most_restarts);
    else if (most > 1)
      text += fmt::format("; {} times, once for each change", most);
    text += "\n";
  }
  return text;
}

std::string downtimeText(const ops::Downtime& downtime) {
  std::string text;
  for (const auto& [service, dependents] : downtime)
    text += fmt::format(
        "    downtime: no instance of {} runs meanwhile{}\n", service,
        dependents.empty() ? "" : fmt::format("; it is needed by {}", fmt::join(dependents, ", ")));
  return text;
}

Json downtimeJson(const ops::Downtime& downtime) {
  Json list = Json::array();
  for (const auto& [service, dependents] : downtime) {
    Json names = Json::array();
    for (const ServiceName& name : dependents) names.push_back(name.str());
    list.push_back({{"service", service.str()}, {"needed_by", names}});
  }
  return list;
}

Json dependantsJson(const std::vector<ops::DependantChange>& dependants) {
  Json list = Json::array();
  for (const ops::DependantChange& change : dependants) {
    Json instances = Json::object();
    for (const auto& [id, count] : change.instances) instances[id.text()] = count;
    list.push_back({{"service", change.service.str()},
                    {"on_change", onChangeName(change.action)},
                    {"batch", change.batch},
                    {"most_restarts", change.most_restarts},
                    {"instances", instances}});
  }
  return list;
}

std::string countsText(const std::vector<PlannedChange>& changes) {
  static const std::pair<ChangeKind, const char*> kKinds[] = {
      {ChangeKind::kStart, "start"},   {ChangeKind::kReplace, "replace"},
      {ChangeKind::kReload, "reload"}, {ChangeKind::kMove, "move"},
      {ChangeKind::kRemove, "remove"}, {ChangeKind::kStray, "clean up"}};
  std::string text;
  const auto add = [&](const char* verb, const auto& matches) {
    const auto count = static_cast<size_t>(std::ranges::count_if(changes, matches));
    if (count == 0) return;
    text += text.empty() ? counted(count, "instance") : fmt::format(", {}", count);
    text += fmt::format(" to {}", verb);
  };
  for (const auto& one : kKinds)
    add(one.second,
        [&](const auto& change) { return change.kind == one.first && !isUpdate(change); });
  add("update", isUpdate);
  return text.empty() ? "nothing to do" : text;
}

Json diffsJson(const std::vector<FileDiff>& diffs) {
  Json list = Json::array();
  for (const FileDiff& diff : diffs) list.push_back({{"path", diff.path}, {"diff", diff.text}});
  return list;
}

Json changeJson(const PlannedChange& change, bool diff) {
  Json json = {{"action", changeName(change.kind)},
               {"instance", change.id.text()},
               {"host", change.host.str()},
               {"from_host", change.from ? Json(change.from->str()) : Json()},
               {"version", change.version.str()},
               {"why", change.why}};
  if (diff) json["files"] = diffsJson(diffsOf(change.id.text(), change.files));
  return json;
}

Json planJson(const PlanInput& input, const Plan& plan, bool diff) {
  Json changes = Json::array(), waves = Json::array(), kept = Json::array(), held = Json::array();
  for (const PlannedChange& change : changesOf(input, plan))
    changes.push_back(changeJson(change, diff));
  for (const Wave& wave : plan.waves)
    waves.push_back({{"title", wave.title}, {"steps", wordsOfSteps<StepWords>(wave)}});
  for (const InstanceId& id : plan.kept) kept.push_back(id.text());
  for (const InstanceId& id : plan.held) held.push_back(id.text());
  Json runs = Json::array();
  for (const auto& [where, run] : ops::findDisturbedWork(input.observed, plan))
    runs.push_back({{"instance", where.instance.text()},
                    {"host", where.host.str()},
                    {"command", run.empty() ? Json() : Json(run)}});
  return {{"changes", changes},
          {"waves", waves},
          {"kept", kept},
          {"held", held},
          {"runs_in_progress", runs}};
}

}  // namespace cctl::cli
