// Limits an agent's blocking queries.
//
// All clients come from loopback, so the agent cannot tell them apart, and it refuses none. When
// the room is full, it answers one query early, which Consul's protocol allows at any time. That is
// the oldest of the largest group, so a client that floods the agent displaces its own queries.
#pragma once

#include <algorithm>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "base/cancel.h"

namespace cctl::serve {

// Thread-safe.
class WaitingRoom {
 public:
  // A query's place in the room, until its destruction.
  class Seat {
   public:
    Seat(WaitingRoom& room, std::string group) : room_(room), group_(std::move(group)) {
      room_.enter(*this);
    }
    ~Seat() { room_.leave(*this); }
    Seat(const Seat&) = delete;
    Seat& operator=(const Seat&) = delete;

    // Set once the query has to be answered.
    const CancelToken& released() const { return released_; }

   private:
    friend class WaitingRoom;
    WaitingRoom& room_;
    const std::string group_;
    CancelToken released_;
  };

  explicit WaitingRoom(size_t seats) : seats_(seats) {}

  // Releases all queries, also those that come later.
  void close() {
    const std::lock_guard lock(mutex_);
    seats_ = 0;
    while (taken_ > 0) releaseOne();
  }

 private:
  void enter(Seat& seat) {
    const std::lock_guard lock(mutex_);
    groups_[seat.group_].push_back(&seat);
    if (++taken_ > seats_) releaseOne();
  }
  void leave(Seat& seat) {
    const std::lock_guard lock(mutex_);
    remove(seat);
  }
  void releaseOne() {
    const auto size = [](const auto& group) { return group.second.size(); };
    Seat& oldest = *std::ranges::max_element(groups_, {}, size)->second.front();
    oldest.released_.cancel();
    remove(oldest);
  }
  void remove(Seat& seat) {
    const auto group = groups_.find(seat.group_);
    if (group == groups_.end()) return;
    taken_ -= group->second.remove(&seat);
    if (group->second.empty()) groups_.erase(group);
  }

  std::mutex mutex_;
  size_t seats_;
  size_t taken_ = 0;
  std::map<std::string, std::list<Seat*>> groups_;
};

}  // namespace cctl::serve
