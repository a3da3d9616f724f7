// The rules that keep a command from going on after its own damage; plan/failure_policy.h explains
// them. All hold in the product. The simulator takes one out at a time, to show that its oracle
// notices the harm.
#pragma once

namespace cctl::ops {

struct SafetyRules {
  bool stops_after_loss = true;             // a recovery that has cost an instance
  bool keeps_unreachable_published = true;  // an instance whose host the command has lost
  bool watches_recovery = true;
  bool refuses_second_rollback = true;
  bool displaces_repairs = true;  // a recovery takes the leader's lock
  bool gives_up_on_hung_hosts = true;
  bool publishes_before_dependents = true;
  bool passes_unfit_process = true;  // of an application, if it has no other host
  bool ignores_broken_manifests = true;
};

}  // namespace cctl::ops
