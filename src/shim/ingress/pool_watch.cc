#include "shim/ingress/pool_watch.h"

#include <algorithm>
#include <utility>

#include "protocol/peer_comparison.h"

namespace cctl::shim {

bool PoolWatch::Server::isSilent(SteadyTime now) const {
  return backlog() >= protocol::kLeastUnanswered && now - silence.since >= protocol::kHangsAfter;
}

void PoolWatch::setServers(const std::set<std::string>& names) {
  std::erase_if(servers_, [&](const auto& one) { return !names.contains(one.first); });
  for (const std::string& name : names) servers_.try_emplace(name);
}

void PoolWatch::renew(const std::string& name) {
  if (servers_.contains(name)) servers_.at(name).silence = {};
}

// Returns the number of its new good answers.
uint64_t PoolWatch::count(Server& server, const ServerActivity& activity, SteadyTime now) {
  const ServerActivity before = std::exchange(server.counted, activity).value_or(activity);
  const auto added = [&](uint64_t ServerActivity::* counter) {
    return activity.*counter - std::min(activity.*counter, before.*counter);
  };
  Silence& silence = server.silence;
  const uint64_t answers = added(&ServerActivity::answers);
  const uint64_t asked = silence.unanswered + added(&ServerActivity::requests);
  const bool is_back = activity.is_up && !before.is_up;
  if (answers > 0 || silence.unanswered == 0 || is_back)
    silence = {std::min(activity.sessions, asked - std::min(asked, answers)), now};
  else
    silence.unanswered = asked;
  server.failed = added(&ServerActivity::succeeded) > 0 ? 0 : server.failed + answers;
  return added(&ServerActivity::succeeded);
}

void PoolWatch::judge(Server& server, uint64_t backlog_of_peers, SteadyTime now) {
  Silence& silence = server.silence;
  if (now < silence.rests_until) {
    silence.judged = silence.unanswered;
    return;
  }
  const protocol::PeerEvidence evidence{
      .own = {.total = silence.unanswered - silence.judged},
      .beside = {.total = silence.peers_succeeded + backlog_of_peers,
                 .succeeded = silence.peers_succeeded},
      .silent_for = std::chrono::floor<Millis>(now - silence.since)};
  if (server.backlog() == 0 || compareWithPeers(evidence) != protocol::Standing::kHangs) return;
  silence.rest = std::clamp(2 * silence.rest, kFirstRest, kLongestRest);
  silence.rests_until = now + silence.rest;
  silence.judged = silence.unanswered;
}

void PoolWatch::record(const std::string& worker, const PoolActivity& activity, SteadyTime now) {
  const bool is_new_worker = std::exchange(worker_, worker) != worker;
  std::map<std::string, uint64_t> succeeded;
  uint64_t all_succeeded = 0;
  uint64_t backlog = 0;  // of those that answer
  for (auto& [name, server] : servers_) {
    if (is_new_worker && server.counted) server.counted = ServerActivity{.is_up = true};
    if (activity.contains(name))
      all_succeeded += succeeded[name] = count(server, activity.at(name), now);
    if (!server.isSilent(now)) backlog += server.backlog();
  }
  for (auto& [name, server] : servers_)
    server.silence.peers_succeeded += all_succeeded - succeeded[name];
  if (!hasAnsweringServer(now)) return;
  for (auto& [name, server] : servers_)
    judge(server, backlog - (server.isSilent(now) ? 0 : server.backlog()), now);
}

bool PoolWatch::hasAnsweringServer(SteadyTime now) const {
  return std::ranges::any_of(servers_, [&](const auto& one) {
    return one.second.isUp() && !one.second.isSilent(now) &&
           now >= one.second.silence.rests_until && one.second.failed < protocol::kLeastErrors;
  });
}

std::set<std::string> PoolWatch::setAside(SteadyTime now) const {
  std::set<std::string> names;
  if (!hasAnsweringServer(now)) return names;
  const auto up =
      std::ranges::count_if(servers_, [](const auto& one) { return one.second.isUp(); });
  for (const auto& [name, server] : servers_)
    if (server.isUp() && now < server.silence.rests_until && std::ssize(names) < up / 2)
      names.insert(name);
  return names;
}

// Without requests after its rest, nothing more is known of it.
Millis PoolWatch::hangingFor(const std::string& name, SteadyTime now) const {
  if (!servers_.contains(name)) return Millis(0);
  const Silence& silence = servers_.at(name).silence;
  const bool hangs = silence.rest > Millis(0) &&
                     (now < silence.rests_until + kFirstRest || !servers_.at(name).isUp());
  return hangs ? std::chrono::floor<Millis>(now - silence.since) : Millis(0);
}

bool PoolWatch::isInDoubt(SteadyTime now) const {
  return servers_.size() > 1 && std::ranges::any_of(servers_, [&](const auto& one) {
           return one.second.backlog() > 0 || one.second.silence.peers_succeeded > 0 ||
                  hangingFor(one.first, now) > Millis(0);
         });
}

}  // namespace cctl::shim
