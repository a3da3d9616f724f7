// Plays events on a cluster with two masters, or with none. An event is one line of words:
//
//   wait MS | power-off HOST | shutdown HOST | boot HOST | boot-without-shim HOST
//   cut HOST | cut HOST MASTER | cut-replies HOST MASTER | fill HOST | freeze HOST | heal HOST
//   crash HOST SERVICE | break HOST SERVICE | hang HOST SERVICE | kill-shim HOST | wipe HOST
//   unready HOST SERVICE | leak HOST SERVICE
//   stall HOST (its shim and its programs hang) | lock-out HOST | firewall SERVICE
//   freeze MASTER | heal MASTER | restart-master MASTER | switchover
//   back-up-registry | restore-registry | kill-command | interrupt-command | kill-waiter
//   edit secret|variable|setting|more|fewer|route|process|alerts
//   fail-receiver NAME HOW MS (see receivers.h)
//   compare COMMAND (see twin_runs.h)
//   $ COMMAND [OPTION...] [--outdated] [--scaled] [--colleague] [--lock-wait]
//
// Commands run in the background. `--outdated` uses an inventory that lacks host5, and
// `--scaled` one with two instances of `db`. `--colleague` has none of the edits, and an empty
// release store. `--branch` has other settings for `web` and `shop`, and `--uncommitted` has
// edits that `require_committed` forbids. `--pipeline` runs in an installed master, if there is
// one.
#pragma once

#include <list>

#include "decision_checks.h"
#include "serve/core/problems.h"
#include "sim/cluster/change_list.h"
#include "sim/cluster/data_checks.h"
#include "sim/cluster/migration_checks.h"
#include "sim/cluster/requests.h"
#include "sim/cluster/sending_checks.h"
#include "sim/cluster/sim_master.h"
#include "sim/ops/process.h"
#include "team_checks.h"

namespace cctl::opsim {

// What `status` lists. It runs on a copy, so that no time passes.
serve::ClusterProblems problemsWithoutMaster(World world,
                                             std::shared_ptr<const Inventory> inventory);

class Stage {
 public:
  explicit Stage(Mutant mutant = {}, Setup setup = {});
  Stage(const Stage&) = delete;
  Stage& operator=(const Stage&) = delete;
  ~Stage();

  // Throws std::invalid_argument for an unknown event.
  void play(const std::string& event);
  // Ends the faults that keep the masters from having a leader and a quorum, and no others. Then
  // it waits for the commands.
  void stabilize();
  // Waits so long, and then for the repairs that are in progress.
  void settle(Millis least);
  Outcome runToEnd(const std::string& command);
  // Those of the leader, or without masters those of `status`.
  serve::ClusterProblems problems();
  const Requests& requests() const { return requests_; }
  // Null if none leads.
  SimMaster* leader();
  const std::list<SimMaster>& masters() const { return masters_; }
  const DataChecks& dataChecks() const { return data_checks_; }
  Cluster& cluster() { return cluster_; }

 private:
  using Words = std::vector<std::string>;
  bool playOnHost(const Words& words);
  bool playOnMaster(const Words& words);
  void startCommand(CommandLine line);
  void noteHarm();
  void supplyMasters();
  void checkRoute();
  void restoreRegistry();
  void supervise();
  void checkData();

  Cluster cluster_;
  DataChecks data_checks_{cluster_};
  Requests requests_{cluster_};
  ChangeList changes_{cluster_};
  DecisionChecks decisions_{cluster_};
  MigrationChecks migrations_{cluster_};
  TeamChecks team_{cluster_};
  SendingChecks sending_{cluster_};
  Outcome last_outcome_;
  std::string routed_to_;
  std::list<SimMaster> masters_;
  std::list<SimMaster> ended_masters_;
  std::map<std::string, Register> backup_;
  int commands_ = 0;  // that are running
  std::function<void(Process&)> next_effect_;
};

}  // namespace cctl::opsim
