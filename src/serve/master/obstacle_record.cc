#include "serve/master/obstacle_record.h"

#include <algorithm>
#include <tuple>

#include "model/core/utf8.h"

namespace cctl::serve {
namespace {

// The model's obstacles are sorted by it.
auto subjectOfObstacle(const ops::FailoverObstacle& one) {
  return std::tie(one.kind, one.service, one.index, one.host);
}

}  // namespace

void ObstacleRecord::add(ops::FailoverObstacle obstacle) {
  constexpr size_t kLongestReason = 500;
  obstacle.why = printable(obstacle.why.substr(0, obstacle.why.find('\n')), kLongestReason);
  obstacle.since = context_.runtime.clock->wall();
  context_.model.updateObstacles([&](ops::Obstacles& all) {
    const auto place =
        std::ranges::lower_bound(all, subjectOfObstacle(obstacle), {}, subjectOfObstacle);
    if (place != all.end() && subjectOfObstacle(*place) == subjectOfObstacle(obstacle))
      place->why = obstacle.why;
    else
      all.insert(place, obstacle);
  });
  share();
}

void ObstacleRecord::removeIf(const ServiceName& service,
                              const std::function<bool(const ops::FailoverObstacle&)>& has_ended) {
  context_.model.updateObstacles([&](ops::Obstacles& all) {
    std::erase_if(all, [&](const ops::FailoverObstacle& one) {
      return one.service == service.str() && has_ended(one);
    });
  });
}

void ObstacleRecord::setFindingsOfWitnesses(ops::Obstacles findings) {
  std::ranges::sort(findings, {}, subjectOfObstacle);
  bool has_changed = false;
  context_.model.updateObstacles([&](ops::Obstacles& all) {
    const auto first = std::ranges::find_if(all, &ops::FailoverObstacle::isFromWitnesses);
    has_changed = !std::equal(first, all.end(), findings.begin(), findings.end());
    all.insert(all.erase(first, all.end()), findings.begin(), findings.end());
  });
  if (has_changed) share();
}

void ObstacleRecord::share(Millis delay) {
  static constexpr Millis kShareEvery{2'000};
  context_.quick_jobs.post("obstacles", delay, [this] {
    share(kShareEvery);
    writeOrRead();
  });
}

void ObstacleRecord::writeOrRead() {
  if (const std::shared_ptr<Term> term = context_.campaign.term()) {
    const std::shared_ptr<const ops::Obstacles> found = context_.model.snapshot()->obstacles;
    // Readers ignore what an earlier term has stored.
    if (std::exchange(stored_term_, term->number) != term->number) stored_.clear();
    if (*found != stored_ && ops::writeObstacles(context_.registers, term->number, *found))
      stored_ = *found;
    return;
  }
  // During an election they are kept, so that the next leader begins with them.
  const MasterView master = context_.model.master();
  if (!master.has_quorum || master.leader.empty() || master.leads) return;
  if (auto stored = ops::readObstacles(context_.registers, master.term))
    context_.model.updateObstacles([&](ops::Obstacles& all) { all = std::move(*stored); });
}

}  // namespace cctl::serve
