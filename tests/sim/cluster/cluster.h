// The simulated cluster of a schedule: five hosts, their services, and the faults that are in
// force.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/temp_dir.h"
#include "ops/plan/find_drift.h"
#include "sim/cluster/checkout.h"
#include "sim/cluster/fibers.h"
#include "sim/cluster/old_world.h"
#include "sim/cluster/receivers.h"
#include "sim/ops/invariants.h"
#include "sim/ops/world.h"

namespace cctl::opsim {

// Masters in the foreground read the operator's files; installed ones get a bundle.
enum class Masters { kForeground, kInstalled, kNone };
struct Setup {
  Masters masters = Masters::kForeground;
  bool with_shop = false;
  bool is_old = false;
  bool with_receivers = false;  // of alerts
};

enum class Cut { kNone, kBothWays, kReplies };

// A mechanism that the product does without.
struct Mutant {
  std::set<ops::Wrong> ignored{};  // a row of the masters' table of repairs
  bool drops_pushes = false;
  std::function<void(World&)> sabotage{};  // is called before each effect of a command
  bool splits_applications = false;        // their processes are deployed one after the other
  bool splits_apply = false;  // `apply` checks the other services only after it has changed `web`
  bool apply_forgets_hooks = false;
  bool hides_uncommitted = false;
  bool hides_ancestors = false;
  bool sends_everything = false;       // every command sends its whole checkout
  bool keeps_first_inventory = false;  // a pipeline that has waited for its lock
  bool ignores_refused_alerts = false;
  bool pages_as_warnings = false;  // which wake nobody
};

struct Cluster {
  Cluster(Mutant without, Setup chosen);
  // For a caller that deploys its own services, and says what their programs do.
  explicit Cluster(World empty) : mutant(), setup(), world(std::move(empty)) {}
  Cluster(const Cluster&) = delete;
  Cluster& operator=(const Cluster&) = delete;
  ~Cluster() = default;

  Cut cut(const std::string& master, const FakeHost& host) const;
  // Whether the master and the host's shim can talk.
  bool talks(const std::string& master, const FakeHost& host) const;
  // Whether a client on its own host would get an answer.
  bool servesClients(const Endpoint& endpoint) const;
  bool wasHarmedLately(const std::string& host) const;
  bool hasQuorum(const std::string& master) const;
  void log(const std::string& line);
  void report(const std::string& who, const Violations& found);

  void reportOnce(const std::string& who, const std::string& violation);
  bool wasLogged(const std::string& text) const;
  bool hasRunHook(const std::string& version) const;
  const std::shared_ptr<const Inventory>& inventoryWith(const Checkout& edits) const;

  const Mutant mutant;
  const Setup setup;
  World world = setup.is_old ? oldWorld(setup.with_shop) : deployedWorld(setup.with_shop);
  const Millis began = world.now;
  Checkout checkout;
  // Of the installed masters of an old cluster: their own store, and by bundle their inventories.
  std::optional<TempDir> master_store;
  std::map<std::string, std::shared_ptr<const Inventory>> master_inventories;
  Fibers fibers{world};
  Receivers receivers{*this};
  std::map<std::pair<std::string, std::string>, Cut> cuts;  // by master and host
  std::set<std::string> shutting_down;                      // their sshd refuses connections
  std::set<std::string> booted_without_shim;
  std::set<std::string> stalled;         // their programs accept connections, and answer nothing
  std::set<std::string> locked_out;      // hosts that refuse the masters' logins
  std::set<std::string> firewalled;      // services whose ports refuse other hosts
  std::map<std::string, Millis> harmed;  // by host: when an endpoint there last failed to serve
  // By host and service: what the programs do that start there from now on.
  std::map<std::pair<std::string, std::string>, Behavior> broken;
  std::map<std::string, int> master_requests;  // how many hosts have answered, by "op"
  std::map<std::string, int> master_reads;     // of the registry, by key
  // Called just before a host answers a master's request, and again just after that.
  std::function<void(const std::string& request, bool is_done)> around_request;
  bool registry_was_restored = false;
  std::vector<std::string> trace;
  Violations violations;
};

}  // namespace cctl::opsim
