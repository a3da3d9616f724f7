#include "shim/ingress/answer_history.h"

#include <algorithm>
#include <utility>

namespace cctl::shim {
namespace {

uint64_t countOf(const std::map<std::string, uint64_t>& counts, const std::string& name) {
  const auto found = counts.find(name);
  return found == counts.end() ? 0 : found->second;
}

// What `answers` does not have yet stays in `discount`.
void applyDiscount(protocol::Answers& answers, protocol::Answers& discount) {
  using protocol::Answers;
  for (const auto count :
       {&Answers::total, &Answers::errors, &Answers::succeeded, &Answers::rejected}) {
    const uint64_t common = std::min(answers.*count, discount.*count);
    answers.*count -= common;
    discount.*count -= common;
  }
}

}  // namespace

void AnswerWindows::add(const protocol::Answers& answers, WallTime now) {
  const WallTime second = std::chrono::floor<std::chrono::seconds>(now);
  std::erase_if(seconds_, [&](const auto& one) {
    return one.first > second || one.first < second - protocol::kAnswerWindows.back();
  });
  if (answers == protocol::Answers()) return;
  if (seconds_.empty() || seconds_.back().first != second)
    seconds_.emplace_back(second, protocol::Answers());
  seconds_.back().second += answers;
}

void AnswerWindows::takeOver(AnswerWindows& other) {
  seconds_.insert(seconds_.end(), other.seconds_.begin(), other.seconds_.end());
  other.seconds_.clear();
}

protocol::RecentAnswers AnswerWindows::recent(WallTime now) const {
  protocol::RecentAnswers recent(protocol::kAnswerWindows.size());
  for (const auto& [second, answers] : seconds_)
    for (size_t i = 0; i < recent.size(); ++i)
      if (second > now - protocol::kAnswerWindows[i]) recent[i] += answers;
  if (recent.back() == protocol::Answers()) recent.clear();
  return recent;
}

bool AnswerWindows::hasRecovered() const {
  if (seconds_.empty()) return false;
  if (const protocol::Answers& last = seconds_.back().second; last.total > 0 && last.errors == 0)
    return true;
  const protocol::Answers latest = recent(seconds_.back().first).front();
  return 4 * latest.errors < latest.total;
}

void ServerHistory::record(const ServerCounters& before, const ServerCounters& counters,
                           WallTime now) {
  std::map<std::string, protocol::Answers> added;
  auto most_before = std::exchange(most_abandoned_, {});
  for (const auto& [name, answers] : counters.answers) {
    const std::string service = name.substr(0, name.find(':'));
    const std::string address = name.substr(name.find('/') + 1);
    if (Server& server = servers_[address]; server.service != service) server = {service, {}, {}};
    // A server that was deleted and added again counts from zero.
    const auto old = before.answers.find(name);
    const bool continues = old != before.answers.end() && old->second.total <= answers.total &&
                           old->second.errors <= answers.errors &&
                           old->second.succeeded <= answers.succeeded;
    const protocol::Answers base = continues ? old->second : protocol::Answers();
    const uint64_t known =
        continues ? std::max(most_before[name], countOf(before.abandoned, name)) : 0;
    const uint64_t abandoned = most_abandoned_[name] =
        std::max(known, countOf(counters.abandoned, name));
    added[address] += {.total = answers.total - base.total,
                       .errors = answers.errors - base.errors + abandoned - known,
                       .succeeded = answers.succeeded - base.succeeded,
                       .rejected = answers.rejected - std::min(answers.rejected, base.rejected)};
  }
  for (auto& [address, answers] : added) {
    const uint64_t count = countOf(counters.unavailable, address);
    const uint64_t old = countOf(before.unavailable, address);
    answers.unavailable = count - (old <= count ? old : 0);
    applyDiscount(answers, discounts_[address]);
    servers_[address].total += answers;
    servers_[address].windows.add(answers, now);
  }
  // A new worker will never count what its predecessor has answered.
  std::erase_if(discounts_, [&](const auto& one) {
    return before.answers.empty() || !added.contains(one.first);
  });
  std::erase_if(servers_, [&](const auto& one) {
    return !added.contains(one.first) && one.second.windows.recent(now).empty();
  });
  for (auto& [service, windows] : replaced_) windows.add({}, now);
  std::erase_if(replaced_, [&](const auto& one) { return one.second.recent(now).empty(); });
}

void ServerHistory::discount(const std::string& address, int status) {
  protocol::Answers& answers = discounts_[address];
  ++answers.total;
  ++(status >= 500 ? answers.errors : answers.succeeded);
  if (status / 100 == 4) ++answers.rejected;
}

void ServerHistory::renew(const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses)
    if (const auto server = servers_.find(address); server != servers_.end())
      replaced_[server->second.service].takeOver(server->second.windows);
}

std::vector<protocol::ServerTraffic> ServerHistory::report(const protocol::TrafficRequest& request,
                                                           WallTime now) const {
  std::vector<protocol::ServerTraffic> found;
  std::map<std::string, protocol::RecentAnswers> sums;
  for (const auto& [service, windows] : replaced_) sums[service] = windows.recent(now);
  for (const auto& [address, server] : servers_)
    if (request.servers)
      found.push_back({.service = server.service,
                       .address = address,
                       .total = server.total,
                       .recent = server.windows.recent(now),
                       .has_recovered = server.windows.hasRecovered()});
    else
      protocol::addRecent(sums[server.service], server.windows.recent(now));
  for (auto& [service, recent] : sums)
    if (!recent.empty()) found.push_back({service, "", {}, std::move(recent)});
  std::erase_if(found, [&](const auto& one) {
    return !request.service.empty() && one.service != request.service;
  });
  return found;
}

}  // namespace cctl::shim
