// Checks what commands send:
//
// - Nothing uncommitted reaches a host under `require_committed`.
// - A command about another service does not change what a pipeline gets for `web`.
// - A pipeline deploys the settings that an operator has just deployed, also if it waited for that.
// - A pipeline with `--settings` deploys those of its commit, and the next one keeps them.
// - A revert on the main branch does not count as an outdated checkout.
#pragma once

#include "sim/cluster/cluster.h"
#include "sim/cluster/command_line.h"
#include "sim/ops/process.h"

namespace cctl::opsim {

class SendingChecks {
 public:
  explicit SendingChecks(Cluster& cluster) : cluster_(cluster) {}

  // Gives the command its place in git's history, or makes it a pipeline's. Call the result at its
  // end.
  std::function<void(const Outcome&)> begin(const CommandLine& line, const Checkout& checkout,
                                            Command& command, RunOptions& options);

 private:
  void makePipeline(Command& command, RunOptions& options);
  void placeInHistory(bool is_on_main, bool is_uncommitted, Command& command);
  std::string inputsOfPipeline();
  void checkPipeline();

  Cluster& cluster_;
  std::set<std::string> commits_, main_commits_;
  bool has_diverged_ = false;         // a command has come from another branch
  int senders_ = 0;                   // running commands that may send `web`
  int sends_ = 0;                     // and all that have begun
  std::optional<Checkout> deployed_;  // of the last one, if it is known to have reached the masters
};

}  // namespace cctl::opsim
