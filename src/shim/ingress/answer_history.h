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
  void takeOver(AnswerWindows& other);
  protocol::RecentAnswers recent(WallTime now) const;
  // Whether the last requests had no error, or the shortest window was mostly good at that time.
  bool hasRecovered() const;

 private:
  std::deque<std::pair<WallTime, protocol::Answers>> seconds_;
};

// What one worker has counted.
struct ServerCounters {
  std::map<std::string, protocol::Answers> answers{};  // by BACKEND/SERVER, without `unavailable`
  std::map<std::string, uint64_t> unavailable{};       // by SERVER
  // By BACKEND/SERVER. It is too low by the number of answers that are still being sent.
  std::map<std::string, uint64_t> abandoned{};
};

class ServerHistory {
 public:
  // `before` is the previous reading of the same worker, or else empty.
  void record(const ServerCounters& before, const ServerCounters& counters, WallTime now);
  void renew(const std::vector<std::string>& addresses);
  // Skips one answer of this server in the next readings, because no visitor has asked for it.
  void discount(const std::string& address, int status);
  std::vector<protocol::ServerTraffic> report(const protocol::TrafficRequest& request,
                                              WallTime now) const;

 private:
  struct Server {
    std::string service;
    protocol::Answers total;
    AnswerWindows windows;
  };
  std::map<std::string, Server> servers_;               // by address
  std::map<std::string, protocol::Answers> discounts_;  // by address
  std::map<std::string, AnswerWindows> replaced_;       // by service
  std::map<std::string, uint64_t> most_abandoned_;      // by BACKEND/SERVER
};

}  // namespace cctl::shim
