// What a command is given: the global options, and the inventory, hosts and registers on demand.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "base/json.h"
#include "cli/backend.h"
#include "cli/program.h"
#include "cli/terminal/terminal.h"
#include "model/config/inventory.h"
#include "model/core/problem.h"
#include "ops/core/operation.h"
#include "ops/etcd/etcd_registers.h"
#include "ops/fleet/fleet.h"
#include "ops/fleet/fleet_acceptors.h"

namespace cctl::cli {

enum class OutputFormat { kText, kJson, kJsonLines };
OutputFormat outputFormatNamed(const std::string& name);

struct Remote;

struct Globals {
  std::string inventory = "inventory";
  std::string limit;
  int forks = 64;
  OutputFormat output = OutputFormat::kText;
  bool dry_run = false;
  bool diff = false;
  bool yes = false;
  bool accept_new = false;
  std::string timeout;
  std::string lock_wait = "0s";
  bool has_lock_wait = false;  // the user has set it
  std::string bwlimit;
  bool quiet = false;
  int verbose = 0;
  bool wide = false;
  std::string colour = "auto";
  std::optional<size_t> columns;  // in a master: those of the client's terminal
};

class Context {
 public:
  // `typed` is the command line as typed, for records. `cancel` and `backend` must outlive this.
  Context(Globals globals, std::string typed, ops::ShimImage shim, CancelToken& cancel,
          StepHook on_step = {}, Backend* backend = nullptr);

  const Globals& globals() const { return globals_; }
  bool json() const { return globals_.output != OutputFormat::kText; }
  CancelToken& cancel() { return cancel_; }
  const std::string& typed() const { return typed_; }
  const ops::ShimImage& shim() const { return shim_; }
  Backend* backend() const { return backend_; }
  bool inMaster() const { return backend_ != nullptr && backend_->isMaster(); }
  bool hasLimitedToken() const;  // a master runs the command for one that has only some services
  // Null unless a master is to run the command.
  Remote* remote() const { return remote_.get(); }
  void setRemote(std::shared_ptr<Remote> remote) { remote_ = std::move(remote); }
  const Painter& painter() const { return painter_; }
  const Advice& advice() const { return advice_; }
  void setAdviceIn(AdviceIn results) { advice_in_ = results; }
  Progress& progress() { return progress_; }

  // Loaded and checked once; kBadInput with every problem otherwise.
  [[nodiscard]] Result<const Inventory*> inventory();
  // From now on services whose manifests are not in order are left out, with a warning. Before
  // inventory().
  void doWithoutBadManifests() { may_leave_out_ = true; }
  // For a command that uses only what is deployed, before inventory(): if manifests have errors, it
  // warns, and uses the deployed ones in their place.
  void useDeployedManifests() { uses_deployed_ = true; }
  // inventory() also has the deployed services of teams, if cluster.yaml has any. Before it.
  void includeTeams() { includes_teams_ = true; }
  // A context with `inventory` and these SSH sessions, but with a pool of hosts of its own. Call
  // it before fleet().
  std::unique_ptr<Context> sideContext(std::shared_ptr<const Inventory> inventory);
  void allowDegraded(bool allows);
  void allowOvercommit(bool allows);
  // If none was named and the default one is missing, inventory() has only the default release
  // store.
  void doWithoutInventory();
  bool lacksInventory() const { return lacks_inventory_; }
  // The hosts of --limit, or all; in the order of the inventory.
  [[nodiscard]] Result<std::vector<HostName>> limitedHosts();
  // An error for a name that neither the inventory nor the registry has: of a mistyped one nothing
  // runs, crashes or is connected, which would pass as good news.
  [[nodiscard]] Result<void> checkKnown(const ServiceName& service);
  [[nodiscard]] Result<Millis> lockWait() const;
  // Refused (kUsage) when --limit was given to a command that did not ask for its hosts before.
  [[nodiscard]] Result<ops::HostPool*> hosts();
  // The same, for commands that need SSH sessions of their own. It fails with a backend.
  [[nodiscard]] Result<ops::Fleet*> fleet(bool force_bootstrap = false);
  // Lets this context use the SSH sessions that `owner` keeps for all of its steps. Before fleet().
  void shareSessionsOf(Context& owner) { session_owner_ = &owner; }
  void closeKeptSessions();
  // The hosts are looked at as by a dry run: no shim is placed or started. Before fleet().
  void onlyLook() { only_looks_ = true; }
  // A registry that was lost may be founded anew by this command. Before registers().
  void foundAnew() { founds_anew_ = true; }
  // Lets this command change a cluster of an older release. Call it before fleet().
  void upgradeCluster() { upgrades_cluster_ = true; }
  // The registers of the cluster, decided by its quorum. It fails with a backend or etcd.
  [[nodiscard]] Result<registry::QuorumRegisters*> registers();
  // The registers in etcd, if that is the inventory's engine. It fails with a backend.
  [[nodiscard]] Result<ops::EtcdRegisters*> etcdRegisters();
  // The registers of the backend, if there is one; otherwise those of the inventory's engine.
  [[nodiscard]] Result<registry::Registers*> anyRegisters();
  // Everything that operations need.
  [[nodiscard]] Result<ops::Operation*> operation();
  // The same for a command that may weaken the masters' `sign_off`, once that is confirmed.
  [[nodiscard]] Result<ops::Operation*> operationOnInventory();
  // 2 in place of 0 if a stop of this command was not clean (ops/core/unclean_stops.h).
  int exitCodeFor(int code) const;

  // Asks for the passphrase of a key; empty without a terminal.
  ssh::PassphrasePrompt passphrasePrompt();

  // Asks on a terminal unless --yes; elsewhere refuses without it: kUsage.
  [[nodiscard]] Result<void> confirm(const std::string& question);
  // The same for a command whose standard input carries data.
  [[nodiscard]] Result<void> confirmBesideInput(const std::string& question);

  // From now on print() appends to `into`, which must outlive this.
  void capture(std::string* into) {
    printTo([into](const std::string& text) { *into += text; });
  }
  // From now on print() calls `output`.
  void printTo(std::function<void(const std::string&)> output) { output_ = std::move(output); }

  // While `collect` is set, it gets the results of printJson().
  void collectResults(std::function<void(const Json&)> collect) { collect_ = std::move(collect); }

  // Results on standard output; ends the living progress line first.
  void print(std::string text);
  // A result as an object: over several lines with json, on one with jsonl.
  void printJson(const Json& result);
  // One of a stream of objects: on one line with both.
  void printJsonLine(const Json& object);
  // The one or the other, as was asked for.
  void printEither(const Json& result, const std::string& text);
  // What a dry run would do, "run on host1: ls": a sentence, or {format, dry_run, would}.
  void printDryRun(const std::string& what);

 private:
  [[nodiscard]] Result<void> checkLimitIsUsed() const;
  [[nodiscard]] Result<void> ask(const std::string& question, int terminal);
  ssh::SshPolicy sshPolicy();
  [[nodiscard]] Result<std::shared_ptr<ops::KeptSessions>> keptSessions();
  void tellLeftOut(const std::vector<Problem>& problems);
  Inventory withStandIns(Inventory usable);
  std::shared_ptr<const Inventory> withTeamServices(std::shared_ptr<const Inventory> written);

  const Globals globals_;
  bool allows_degraded_ = false;
  bool allows_overcommit_ = false;
  const std::string typed_;
  const ops::ShimImage shim_;
  CancelToken& cancel_;
  const StepHook on_step_;
  Backend* const backend_;
  const Painter painter_;
  const Advice advice_ = inMaster() ? Advice() : Advice(globals_.inventory);
  AdviceIn advice_in_ = AdviceIn::kAnything;
  Progress progress_;
  bool only_looks_ = false;
  bool may_leave_out_ = false;
  bool uses_deployed_ = false;
  bool includes_teams_ = false;
  bool lacks_inventory_ = false;
  bool founds_anew_ = false;
  bool upgrades_cluster_ = false;
  bool heeds_limit_ = false;
  std::function<void(const std::string&)> output_;
  std::function<void(const Json&)> collect_;
  std::shared_ptr<Remote> remote_;
  std::shared_ptr<const Inventory> inventory_;
  std::shared_ptr<ops::HostPool> backend_hosts_;
  Context* session_owner_ = nullptr;
  std::shared_ptr<ops::KeptSessions> kept_sessions_;
  std::unique_ptr<ops::Fleet> fleet_;
  std::unique_ptr<ops::FleetAcceptors> acceptors_;
  std::unique_ptr<registry::QuorumRegisters> registers_;
  std::unique_ptr<ops::EtcdRegisters> etcd_registers_;
  std::unique_ptr<registry::Registers> release_gate_;
  std::unique_ptr<ops::FencedRegisters> fenced_registers_;
  std::unique_ptr<ops::Operation> operation_;
};

}  // namespace cctl::cli
