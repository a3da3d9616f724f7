#include "shim/ingress/answer_history.h"

namespace cctl::shim {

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

protocol::RecentAnswers AnswerWindows::recent(WallTime now) const {
  protocol::RecentAnswers recent(protocol::kAnswerWindows.size());
  for (const auto& [second, answers] : seconds_)
    for (size_t i = 0; i < recent.size(); ++i)
      if (second > now - protocol::kAnswerWindows[i]) recent[i] += answers;
  if (recent.back() == protocol::Answers()) recent.clear();
  return recent;
}

void ServerHistory::record(const ServerCounters& before, const ServerCounters& counters,
                           WallTime now) {
  std::map<std::string, protocol::Answers> added;
  for (const auto& [name, answers] : counters.answers) {
    const std::string service = name.substr(0, name.find(':'));
    const std::string address = name.substr(name.find('/') + 1);
    if (Server& server = servers_[address]; server.service != service) server = {service, {}, {}};
    // A server that was deleted and added again counts from zero.
    const auto old = before.answers.find(name);
    const bool continues = old != before.answers.end() && old->second.total <= answers.total &&
                           old->second.errors <= answers.errors;
    const protocol::Answers base = continues ? old->second : protocol::Answers();
    added[address] += {answers.total - base.total, answers.errors - base.errors};
  }
  for (auto& [address, answers] : added) {
    if (const auto count = counters.unavailable.find(address);
        count != counters.unavailable.end()) {
      const auto old = before.unavailable.find(address);
      const bool continues = old != before.unavailable.end() && old->second <= count->second;
      answers.unavailable = count->second - (continues ? old->second : 0);
    }
    servers_[address].total += answers;
    servers_[address].windows.add(answers, now);
  }
  std::erase_if(servers_, [&](const auto& one) {
    return !added.contains(one.first) && one.second.windows.recent(now).empty();
  });
}

std::vector<protocol::ServerTraffic> ServerHistory::report(const std::string& service,
                                                           WallTime now) const {
  std::vector<protocol::ServerTraffic> found;
  for (const auto& [address, server] : servers_)
    if (service.empty() || server.service == service)
      found.push_back({server.service, address, server.total, server.windows.recent(now)});
  return found;
}

}  // namespace cctl::shim
