// The answers of the last minutes, for each route and each endpoint. Pure.
#pragma once

#include <deque>
#include <map>
#include <string>

#include "protocol/traffic.h"

namespace cctl::shim {

class AnswerWindows {
 public:
  void add(const protocol::Answers& answers, WallTime now);
  protocol::RecentAnswers recent(WallTime now) const;

 private:
  std::deque<std::pair<WallTime, protocol::Answers>> seconds_;
};

// What one worker has counted.
struct ServerCounters {
  std::map<std::string, protocol::Answers> answers{};  // by BACKEND/SERVER, without `unavailable`
  std::map<std::string, uint64_t> unavailable{};       // by SERVER
};

class ServerHistory {
 public:
  // `before` is the previous reading of the same worker, or else empty.
  void record(const ServerCounters& before, const ServerCounters& counters, WallTime now);
  // Of one service, or of all if it is empty.
  std::vector<protocol::ServerTraffic> report(const std::string& service, WallTime now) const;

 private:
  struct Server {
    std::string service;
    protocol::Answers total;
    AnswerWindows windows;
  };
  std::map<std::string, Server> servers_;  // by address
};

}  // namespace cctl::shim
