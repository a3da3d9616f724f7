// Runs the reads and listings of a ReadSet side by side. It is a pure state machine, and is run as
// an Operation is (proposer.h). It sends only the messages of single reads, so every acceptor
// serves it. A known register below an ageless prefix needs no read if the listing confirms it.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "registry/proposer.h"
#include "registry/register.h"

namespace cctl::registry {

class BatchRead {
 public:
  static constexpr size_t kMostAtOnce = 256;  // a shim takes 1,024 requests on one connection

  // `view` must outlive it.
  BatchRead(const ReadSet& wanted, View& view, Timing timing, size_t at_once = kMostAtOnce);

  Actions start(SteadyTime now);
  Actions onReply(const std::string& acceptor, const AcceptorReply& reply, SteadyTime now);
  Actions onLost(const std::string& acceptor, SteadyTime now);
  Actions onTimer(SteadyTime now);
  Actions giveUp(SteadyTime now);

  bool finished() const { return failure_ || (running_.empty() && waiting_.empty()); }
  // Why one part found no quorum, which ends the batch.
  const std::optional<std::string>& failure() const { return failure_; }
  const std::map<std::string, Outcome>& outcomes() const { return outcomes_; }

 private:
  struct Part {
    std::variant<Operation, Listing> machine;
    SteadyTime wake{};
  };
  using Parts = std::map<size_t, Part>;

  void want(const std::string& key);
  bool awaitsListing(const std::string& key, const ReadSet& wanted) const;
  void confirmOrWant(const Listing& listing, const std::string& key);
  void collect(const Operation& read);
  void collect(const Listing& listing);
  template <typename Event>
  void feed(Parts::iterator part, const Event& event);
  template <typename Event>
  Actions feedDue(SteadyTime due, SteadyTime now, const Event& event);
  Actions proceed(SteadyTime now);

  View& view_;
  const Timing timing_;
  const size_t at_once_;
  const std::set<std::string> to_write_;
  std::set<std::string> unconfirmed_;  // named keys that wait for a listing
  std::set<std::string> keys_;
  std::deque<std::string> waiting_;
  Parts running_;
  size_t begun_ = 0;
  std::map<uint64_t, size_t> askers_;  // the part of each request
  std::vector<Send> sends_;
  std::map<std::string, Outcome> outcomes_;
  std::optional<std::string> failure_;
};

}  // namespace cctl::registry
