#include "ops/plan/handovers.h"

#include <algorithm>

#include "model/core/lasting_paths.h"
#include "ops/advice/refusals.h"
#include "ops/advice/remedies.h"
#include "ops/advice/remedies_fixed.h"
#include "ops/plan/ownership.h"

namespace cctl::ops {
namespace {

bool namesLastingStorage(const Manifest& manifest) {
  return !lastingPaths(manifest.shared).empty() ||
         (manifest.container && !manifest.container->volumes.empty());
}

std::string describeUnwritableSource(const Move& move, const std::string& error) {
  NextStep last = commandStep("Bring the data to its new host", "data import " + move.id.text());
  last.do_first = fmt::format(
      "switch {} off, move the instance with --skip-unreachable and --without-data", move.from);
  return withRemedies("its disk cannot store the mark that keeps two copies from running: " + error,
                      {commandStep("Save its data", "data export " + move.id.text()), last});
}

}  // namespace

bool hasDataAt(const Placed& where, const std::vector<ObservedInstance>& observed) {
  return std::ranges::any_of(observed, [&](const ObservedInstance& one) {
    return one.id == where.instance && one.host == where.host && one.has_data;
  });
}

std::vector<Move> movesBetween(const Placement& before, const Placement& after) {
  std::map<InstanceId, HostName> hosts;
  for (const Placed& one : before) hosts.emplace(one.instance, one.host);
  std::vector<Move> moves;
  for (const Placed& one : after)
    if (const auto from = hosts.find(one.instance); from != hosts.end() && from->second != one.host)
      moves.push_back({one.instance, from->second, one.host});
  return moves;
}

Placement withMoved(const Placement& placement, const Placement& moved) {
  Placement all;
  std::ranges::set_union(moved, placement, std::back_inserter(all), {}, &Placed::instance,
                         &Placed::instance);
  return all;
}

Result<std::map<InstanceId, Handover>> findHandovers(const std::vector<Move>& moves,
                                                     const HandoverRules& rules,
                                                     const std::set<HostName>& unreachable) {
  std::map<InstanceId, Handover> handovers;
  if (!rules.stateful && !rules.job) return handovers;
  Refusals refusals;
  for (const Move& move : moves) {
    const bool is_lost = unreachable.contains(move.from);
    if (rules.stateful && is_lost && !rules.without_data)
      refusals.add(
          fail(Code::kRefused,
               "{} was not moved to {}: its data is on {}, which cannot be reached; bring that "
               "host back, {}or pass --without-data: {}",
               move.id, move.to, move.from,
               rules.has_backups ? fmt::format("restore its last backup with '{}', ",
                                               restoreOnto(move.id, move.to).command)
                                 : "",
               kWhatIsLost));
    handovers[move.id] = {move.from, rules.stateful && !is_lost};
  }
  CCTL_CHECK(refusals.result());
  return handovers;
}

Result<void> checkCopies(const std::vector<PlannedCopy>& copies, bool accepts_links) {
  std::map<HostName, uint64_t> needed;
  Refusals refusals;
  for (const auto& [move, source, target] : copies) {
    const auto refuse = [&refusals, &one = move](const std::string& why) {
      refusals.add(fail(Code::kRefused, "{} was not moved from {} to {}: {}", one.id, one.from,
                        one.to, why));
    };
    if (!source.unreadable.empty()) refuse("in its data directory, " + source.unreadable);
    if (!source.unwritable.empty()) refuse(describeUnwritableSource(move, source.unwritable));
    if (!target.irreplaceable.empty()) refuse(target.irreplaceable);
    if (!source.outside_links.empty() && !accepts_links)
      refuse(fmt::format(
          "links lead out of its data directory ({}), and what they lead to would stay behind; "
          "move that into the directory, or pass --accept-links to copy only the links",
          fmt::join(source.outside_links, ", ")));
    if ((needed[move.to] += source.space) > target.free.value_or(UINT64_MAX))
      refuse(
          fmt::format("the data needs {}, and only {} is free there; make room, or choose "
                      "another host",
                      humanSize(needed[move.to]), humanSize(*target.free)));
  }
  return refusals.result();
}

Placement overlappingIn(const Plan& plan) {
  Placement overlapping;
  for (const Wave& wave : plan.waves) {
    const auto* start = wave.steps.empty() ? nullptr : std::get_if<StartStep>(&wave.steps.front());
    if (start != nullptr && std::holds_alternative<StopStep>(wave.steps.back()))
      overlapping.insert(overlapping.end(), start->items.begin(), start->items.end());
  }
  return overlapping;
}

std::vector<DataWarning> leftDataWarnings(const Manifest& manifest, const std::vector<Move>& moves,
                                          const std::vector<ObservedInstance>& observed) {
  std::vector<DataWarning> warnings;
  for (const Move& move : moves)
    if (namesLastingStorage(manifest) && hasDataAt({move.id, move.from}, observed))
      warnings.push_back(
          {move.id, fmt::format("the files in its data directory stay behind on {}; set `stateful: "
                                "true` to keep its data safe",
                                move.from)});
  return warnings;
}

}  // namespace cctl::ops
