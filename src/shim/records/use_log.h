// Records who uses which service, in one file for each day. A damaged file counts as a day without
// a record.
#pragma once

#include <map>
#include <string>
#include <tuple>

#include "protocol/records.h"

namespace cctl::shim {

class UseLog {
 public:
  // In one day. Links and routes have no limit, because manifests define them.
  static constexpr size_t kMostClientsOfKind = 50;  // of one service
  static constexpr size_t kMostClients = 2'000;

  explicit UseLog(std::string dir) : dir_(std::move(dir)) {}

  // A count of 0 only moves the time of the last use.
  void add(const protocol::ServiceUse& use);
  // The record is complete up to now, since the previous call if that was recent.
  void cover(WallTime now);
  // Writes the current day, and removes the days that are too old. A failure leaves a gap.
  void write() const;

  // Adds the day that contains `time` to the reply. Call it for the oldest day first.
  void read(const protocol::UsesRequest& request, WallTime time, protocol::UsesReply& reply) const;

 private:
  using Key = std::tuple<std::string, std::string, std::string>;  // service, kind and client

  void turnTo(WallTime time);
  std::string pathOf(WallTime time) const;
  protocol::UsesOfDay load(WallTime time) const;
  Key keyWithinLimits(const protocol::ServiceUse& use) const;

  const std::string dir_;
  WallTime midnight_{};  // at the start of `day_`
  WallTime covered_{};
  protocol::UsesOfDay day_;
  std::map<Key, size_t> index_;  // into day_.uses
};

}  // namespace cctl::shim
