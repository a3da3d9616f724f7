// Watches the answers to visitors during a rollout, until they have shown the new instances to be
// good or worse. The executor calls it around the steps of each wave.
#pragma once

#include "ops/effects/execution.h"
#include "ops/ingress/answer_verdict.h"
#include "ops/ingress/trial_visits.h"

namespace cctl::ops {

class AnswerWatch {
 public:
  // `run` must outlive it.
  AnswerWatch(const Execution& run, const Plan& plan, const Progress& progress);

  // Judges the instances that an earlier command has started, such as a canary.
  [[nodiscard]] Result<void> begin(Progress& progress);
  void beforeStep(const Wave& wave, size_t index, const Progress& progress);
  // Call it after each step. It fails if the new instances answer worse, or if its wait is
  // interrupted.
  [[nodiscard]] Result<void> afterStep(const Wave& wave, size_t index, Progress& progress);

 private:
  bool isMixed(const Wave& wave) const;
  void count(const AnswerTally::Addresses& renewed = {});
  void open(const Wave& wave, const Progress& progress);
  void visitOld();
  AnswerEvidence gatherEvidence();
  [[nodiscard]] Result<void> judge(Progress& progress);

  const Execution& run_;
  std::vector<HostName> proxies_;  // empty: there is nothing more to watch
  AnswerTally tally_;
  std::optional<Running> old_;  // an instance of each version, for trial visits
  std::optional<Running> fresh_;
  std::optional<RouteStatuses> old_statuses_;
  std::optional<Rejection> rejection_;  // set once both were visited
  const Timer clock_;
  bool has_counted_ = false;
  bool has_warned_ = false;
  size_t fresh_instances_ = 0;
  Millis waited_{0};
};

}  // namespace cctl::ops
