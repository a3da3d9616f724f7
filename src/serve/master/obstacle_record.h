// Keeps the model's obstacles to failover (ops/state/obstacles.h) and their register alike. The
// leader writes the register, and the other masters read it.
#pragma once

#include <functional>

#include "serve/master/master_context.h"

namespace cctl::serve {

// Thread-safe.
class ObstacleRecord {
 public:
  explicit ObstacleRecord(const MasterContext& context) : context_(context) {}

  // Replaces an obstacle of the same kind and subject, and keeps the time of that one.
  void add(ops::FailoverObstacle obstacle);
  void removeIf(const ServiceName& service,
                const std::function<bool(const ops::FailoverObstacle&)>& has_ended);
  // Replaces all obstacles that are from witnesses.
  void setFindingsOfWitnesses(ops::Obstacles findings);
  // Writes or reads the register soon, and from then on at intervals.
  void share(Millis delay = Millis(0));

 private:
  void writeOrRead();

  const MasterContext& context_;
  // What this master has stored, and in which term. Only the job of share() uses them.
  uint64_t stored_term_ = 0;
  ops::Obstacles stored_;
};

}  // namespace cctl::serve
