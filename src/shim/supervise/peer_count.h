// Counts the other instances of a service that accept a connection now. Without a master, nobody
// keeps their endpoints up to date, so only they can show that they serve.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <set>
#include <vector>

#include "model/core/endpoint.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {

class PeerCount {
 public:
  // `done` is called from the loop, and may destroy this object. An instance without a TCP port
  // counts if its endpoint is ready.
  PeerCount(EventLoop& loop, const protocol::GenerationSpec& own,
            const std::vector<Endpoint>& endpoints, std::function<void(int serving)> done);

 private:
  void finishIfComplete();

  EventLoop& loop_;
  std::function<void(int)> done_;
  std::list<ProbeTarget> targets_;
  std::vector<std::unique_ptr<ProbeAttempt>> attempts_;
  size_t answered_ = 0;
  std::set<int> serving_;  // indexes
  Timer finish_;
};

}  // namespace cctl::shim
