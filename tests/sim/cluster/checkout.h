// The operator's inventory, as the edits of a schedule have left it.
#pragma once

#include "sim/ops/world.h"

namespace cctl::opsim {

inline constexpr char kUncommittedText[] = "half-finished";

struct Checkout {
  int secret = 0;    // TOKEN of `web` and `shop`
  int variable = 0;  // their COLOR, from cluster.yaml
  int setting = 0;   // their SETTING, from the manifest
  int web_count = 2;
  bool moves_route = false;      // from `shop-site` to `web`
  bool renames_process = false;  // `shop-worker` to `shop-mailer`
  bool lacks_host5 = false;
  bool scales_db = false;
  bool has_alerts = false;
  bool is_uncommitted = false;  // with `require_committed`; its edits contain kUncommittedText
  auto operator<=>(const Checkout&) const = default;

  // Throws std::invalid_argument for an unknown subject.
  void edit(const std::string& subject);
};

// `web` fails over, `front` depends on it, `db` is stateful, and `job` is a job. `with_shop` adds
// the ingress on host2, and the application `shop`, which has a hook and a route. All run
// version 1. Version 2 is good, and 3-crash is not.
const World& deployedWorld(bool with_shop = false);
const std::shared_ptr<const Inventory>& inventoryOf(const Checkout& checkout, bool with_shop);

// Whether `db` has `backup`. Set it before the first schedule.
bool& databaseHasBackups();
// The same for `pg`, a further service with `primary` on hosts 3 to 5. It needs the backups.
bool& clusterHasReplicaSet();
// Whether `web` repeats its readiness check, restarts for its memory, and has no `observe`.
bool& webHasHealthRules();
// Whether `web` has four times as many instances, and no `batch`.
bool& webHasLargeBatches();
int webInstancesOf(const Checkout& checkout);
// Whether witnesses try the instances of unheard hosts, and random schedules have such hosts.
bool& hostsMayHang();
// Whether the operators also scale `web`, drain its instances and interrupt its rollouts.
bool& schedulesHaveIncidents();

}  // namespace cctl::opsim
