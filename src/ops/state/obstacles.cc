#include "ops/state/obstacles.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "base/stored_format.h"

namespace cctl::ops {
namespace {

constexpr int kObstaclesFormat = 1;
constexpr size_t kMostObstacles = 200;
constexpr std::array<std::string_view, 8> kObstacleNames = {
    "failed-failover", "missing-spec",      "unreadable-spec", "unstaged",
    "unanswered",      "unanswered-braked", "answering",       "unverified"};

// It skips the kinds that a later release adds.
Obstacles obstaclesFrom(const Json& list) {
  Obstacles obstacles;
  for (const Json& one : list) {
    const auto* name = std::ranges::find(kObstacleNames, one.at("kind").get<std::string>());
    if (name == kObstacleNames.end()) continue;
    obstacles.push_back(
        {.kind = static_cast<FailoverObstacle::Kind>(name - kObstacleNames.begin()),
         .service = one.at("service"),
         .index = one.at("index"),
         .host = one.at("host"),
         .why = one.at("why"),
         .since = parseTime(one.at("since").get<std::string>()).value_or(WallTime{})});
  }
  return obstacles;
}

}  // namespace

const FailoverObstacle* findFailedFailover(const Obstacles& obstacles, std::string_view service,
                                           std::string_view host, std::optional<int> index) {
  const auto found = std::ranges::find_if(obstacles, [&](const FailoverObstacle& one) {
    return one.kind == FailoverObstacle::Kind::kFailedFailover && one.service == service &&
           one.host == host && index.value_or(one.index) == one.index;
  });
  return found == obstacles.end() ? nullptr : &*found;
}

Result<Obstacles> readObstacles(registry::Registers& registers, uint64_t term) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(kObstaclesKey));
  if (value.value.isNull()) return Obstacles();
  CCTL_TRY(const Json json, parseJson(value.value.text));
  CCTL_CHECK(refuseNewerFormat(json, kObstaclesFormat, "register obstacles"));
  try {
    return json.at("term") == term ? obstaclesFrom(json.at("obstacles")) : Obstacles();
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register obstacles: {}", jsonProblem(error));
  }
}

Result<void> writeObstacles(registry::Registers& registers, uint64_t term, Obstacles obstacles) {
  obstacles.resize(std::min(obstacles.size(), kMostObstacles));
  Json list = Json::array();
  for (const FailoverObstacle& one : obstacles)
    list.push_back({{"kind", kObstacleNames.at(static_cast<size_t>(one.kind))},
                    {"service", one.service},
                    {"index", one.index},
                    {"host", one.host},
                    {"why", one.why},
                    {"since", formatTime(one.since)}});
  const JsonText text{
      dumpJson({{"format", kObstaclesFormat}, {"term", term}, {"obstacles", list}})};
  CCTL_CHECK(registry::update(registers, kObstaclesKey,
                              [&](const auto&) -> Result<JsonText> { return text; }));
  return {};
}

}  // namespace cctl::ops
