// Decides what it means that instances which a command has renewed fail their repeated readiness
// check. Pure.
//
// 1. It means nothing unless more instances lapse, and fewer serve, than before the command. So an
//    active instance and its standby may swap their roles.
// 2. The change is to blame if most of the old instances that served still pass their check.
// 3. Otherwise the cause is unknown: it may be a database that all of them use.
#pragma once

#include "ops/plan/progress.h"
#include "ops/serving/serving.h"

namespace cctl::ops {

struct LapseVerdict {
  std::vector<InstanceFailure> lapsed{};  // of the renewed instances; empty by rule 1
  bool blames_change = false;
  bool old_lapse_too = false;
  bool half_serve = false;  // so clients can wait for the end of a short lapse
};
LapseVerdict judgeLapses(const Snapshot& now, const Progress& progress);

}  // namespace cctl::ops
