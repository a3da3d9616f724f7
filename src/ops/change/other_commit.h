// A job deploys the code and the settings of one commit. `apply` keeps the running code, so it must
// not bring the settings of another commit. It would do that in two ways:
//
// 1. The checkout has files that a later job has replaced.
// 2. The checkout has an edit that a job has brought for the version after the running one. That
//    job has failed, was interrupted, or was rolled back.
//
// A job records its edits before its rollout, so the second rule holds however the job ends.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/config/spec_difference.h"
#include "ops/change/wanted.h"

namespace cctl::ops {

// What a job records of its edits. Empty if the cluster's key cannot be read.
std::vector<std::string> digestsOfJobEdits(Operation& operation, const SettingValues& edits);

struct OtherCommit {
  std::vector<std::string> settings{};  // the names of the job's edits that the checkout has
  std::string running_commit{};         // the inventory's commit of the deployed spec, if known
};
// Nullopt if the checkout's settings may go with the running version.
std::optional<OtherCommit> findOtherCommit(Operation& operation, const WantedService& wanted,
                                           const Intent& intent, const Desired& desired);

}  // namespace cctl::ops
