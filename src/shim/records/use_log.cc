#include "shim/records/use_log.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/os/sealed_file.h"

namespace cctl::shim {
namespace {

using std::chrono::days;
using std::chrono::hours;

constexpr char kUsesFileKind[] = "uses";
// A longer pause between two calls of cover() means that the host slept, or its clock was set.
constexpr Millis kLongestCoverPause = std::chrono::minutes(3);

std::string dateOf(WallTime time) { return formatTime(time).substr(0, sizeof "YYYY-MM-DD" - 1); }

void addSpan(std::vector<protocol::TimeSpan>& spans, const protocol::TimeSpan& span) {
  if (!spans.empty() && span.from <= spans.back().to)
    spans.back().to = std::max(spans.back().to, span.to);
  else
    spans.push_back(span);
}

}  // namespace

std::string UseLog::pathOf(WallTime time) const { return paths::join(dir_, dateOf(time)); }

protocol::UsesOfDay UseLog::load(WallTime time) const {
  return readSealed(pathOf(time), kUsesFileKind)
      .and_then(protocol::decodeUsesOfDay)
      .value_or(protocol::UsesOfDay());
}

void UseLog::turnTo(WallTime time) {
  const WallTime midnight = std::chrono::floor<days>(time);
  if (midnight == midnight_) return;
  if (time > covered_ && time - covered_ <= kLongestCoverPause)
    addSpan(day_.recorded, {covered_, midnight});
  write();
  midnight_ = midnight;
  day_ = load(midnight);
  index_.clear();
  for (size_t i = 0; i < day_.uses.size(); ++i)
    index_[{day_.uses[i].service, day_.uses[i].kind, day_.uses[i].client}] = i;
}

UseLog::Key UseLog::keyWithinLimits(const protocol::ServiceUse& use) const {
  Key key{use.service, use.kind, use.client};
  if (use.kind == protocol::kLinkUse || use.kind == protocol::kRouteUse || index_.contains(key))
    return key;
  const auto of_kind = std::distance(index_.lower_bound({use.service, use.kind, ""}),
                                     index_.lower_bound({use.service, use.kind + " ", ""}));
  if (static_cast<size_t>(of_kind) >= kMostClientsOfKind || index_.size() >= kMostClients)
    std::get<2>(key) = protocol::kOtherClients;
  return key;
}

void UseLog::add(const protocol::ServiceUse& use) {
  turnTo(use.last);
  const auto [entry, is_new] = index_.try_emplace(keyWithinLimits(use), day_.uses.size());
  if (is_new) day_.uses.push_back({use.service, use.kind, std::get<2>(entry->first)});
  protocol::DailyUse& daily = day_.uses[entry->second];
  const auto hour = static_cast<size_t>((use.last - midnight_) / hours(1));
  daily.hours.resize(std::max(daily.hours.size(), hour + 1));
  daily.hours[hour] += use.count;
  daily.last = std::max(daily.last, use.last);
}

void UseLog::cover(WallTime now) {
  turnTo(now);
  const bool continues = now >= covered_ && now - covered_ <= kLongestCoverPause;
  addSpan(day_.recorded, {continues ? std::max(covered_, midnight_) : now, now});
  covered_ = now;
}

void UseLog::write() const {
  if (midnight_ == WallTime{} || !makeDirs(dir_, 0700)) return;
  if (const Result<Json> json = parseJson(protocol::encodeUsesOfDay(day_)))
    (void)writeSealed(pathOf(midnight_), kUsesFileKind, *json, Sync::kNo);
  const std::string oldest = dateOf(midnight_ - protocol::kUsesKept);
  for (const std::string& name : listDir(dir_).value_or(std::vector<std::string>()))
    if (name < oldest) (void)removeTree(paths::join(dir_, name));
}

void UseLog::read(const protocol::UsesRequest& request, WallTime time,
                  protocol::UsesReply& reply) const {
  const WallTime midnight = std::chrono::floor<days>(time);
  const protocol::UsesOfDay day = midnight == midnight_ ? day_ : load(midnight);
  for (const protocol::TimeSpan& span : day.recorded) addSpan(reply.recorded, span);
  std::map<std::pair<std::string, std::string>, size_t> known;
  for (size_t i = 0; i < reply.uses.size(); ++i)
    known[{reply.uses[i].kind, reply.uses[i].client}] = i;
  for (const protocol::DailyUse& daily : day.uses) {
    if (daily.service != request.service || daily.last < request.since) continue;
    const auto [entry, is_new] = known.try_emplace({daily.kind, daily.client}, reply.uses.size());
    if (is_new) reply.uses.push_back({daily.service, daily.kind, daily.client});
    protocol::ServiceUse& sum = reply.uses[entry->second];
    sum.last = std::max(sum.last, daily.last);
    for (size_t hour = 0; hour < daily.hours.size(); ++hour)
      if (midnight + hours(hour + 1) > request.since) sum.count += daily.hours[hour];
  }
}

}  // namespace cctl::shim
