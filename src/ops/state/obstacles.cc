#include "ops/state/obstacles.h"

#include <algorithm>
#include <array>

#include "ops/state/record_codec.h"

namespace cctl::ops {
namespace {

constexpr size_t kMostObstacles = 200;
constexpr std::array<std::string_view, 8> kObstacleNames = {
    "failed-failover", "missing-spec",      "unreadable-spec", "unstaged",
    "unanswered",      "unanswered-braked", "answering",       "unverified"};

// The kind is text, so that a reader can skip those that a later release adds.
struct StoredObstacle {
  std::string kind{};
  FailoverObstacle plain{};
};
CCTL_DESCRIBE(StoredObstacle) {
  v("kind", m.kind), v("service", m.plain.service), v("index", m.plain.index);
  v("host", m.plain.host), v("why", m.plain.why), v("since", m.plain.since);
}
struct StoredObstacles {
  uint64_t term = 0;
  std::vector<StoredObstacle> obstacles{};
};
CCTL_DESCRIBE(StoredObstacles) { v("term", m.term), v("obstacles", m.obstacles); }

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
  CCTL_TRY(const auto stored, readRecord<StoredObstacles>(registers, kObstaclesKey));
  Obstacles obstacles;
  for (const auto& [kind, plain] : stored.obstacles)
    if (const auto* name = std::ranges::find(kObstacleNames, kind);
        stored.term == term && name != kObstacleNames.end())
      obstacles.emplace_back(plain).kind =
          static_cast<FailoverObstacle::Kind>(name - kObstacleNames.begin());
  return obstacles;
}

Result<void> writeObstacles(registry::Registers& registers, uint64_t term, Obstacles obstacles) {
  obstacles.resize(std::min(obstacles.size(), kMostObstacles));
  StoredObstacles stored{term};
  for (const FailoverObstacle& one : obstacles)
    stored.obstacles.push_back(
        {std::string(kObstacleNames.at(static_cast<size_t>(one.kind))), one});
  const JsonText text = writeRecord(stored);
  CCTL_CHECK(registry::update(registers, kObstaclesKey,
                              [&](const auto&) -> Result<JsonText> { return text; }));
  return {};
}

}  // namespace cctl::ops
