// The headers and template instances that most units of ops, serve and cli use; see ../speed.cmake.
#pragma once

#include <filesystem>
#include <sstream>

#include "base/stored_format.h"
#include "base/temp_dir.h"
#include "base/text.h"
#include "base/url.h"
#include "http/client.h"
#include "lower.h"
#include "model/config/master_service.h"
#include "model/core/utf8.h"
#include "model/parse/load.h"
#include "model/render/secret_uses.h"
#include "model/render/value_uses.h"
#include "ops/advice/refusals.h"
#include "ops/advice/remedies.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/specs.h"
#include "ops/backup/backups.h"
#include "ops/change/outcome.h"
#include "ops/change/resolve.h"
#include "ops/checkout/job_checkout.h"
#include "ops/commands/roll_out.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/effects/effects.h"
#include "ops/effects/host_settings.h"
#include "ops/effects/name_push.h"
#include "ops/engine/sync.h"
#include "ops/engine/transaction.h"
#include "ops/etcd/etcd_registers.h"
#include "ops/fleet/fleet_acceptors.h"
#include "ops/ingress/ingress_report.h"
#include "ops/plan/desired_edits.h"
#include "ops/plan/repair_plan.h"
#include "ops/queries/past_clients.h"
#include "ops/rendering/render_context.h"
#include "ops/state/history.h"
#include "ops/state/read_sets.h"
#include "ops/state/supervision.h"
#include "protocol/backups.h"
#include "protocol/diagnostics.h"
#include "protocol/ingress.h"
#include "protocol/logs.h"
#include "protocol/names.h"
#include "protocol/runs.h"
#include "transport/shell_quote.h"

namespace common_instances {

inline void useUpperLayers() {
  using namespace cctl;
  using namespace cctl::ops;
  using std::string;
  values<Inventory, Manifest, Plan, Desired, Snapshot, HostReport, GitCommit, LockState,
         ChangeRecord, ServiceEndpoints, ReleaseInfo, ReleaseSource, HistoryEntry,
         protocol::HostStatus, protocol::RegisterValue, std::shared_ptr<const Inventory>>();
  results<HostConnection*, Desired, HostReport, ServiceEndpoints, protocol::RegisterValue,
          Inventory, ReleaseInfo, ReleaseSource, std::optional<LockState>,
          std::map<ServiceName, Desired>, std::set<HostName>, std::optional<string>>();
  returnedResults<std::map<string, string>>();
  optionals<HostName, ServiceName, GitCommit>();
  vectors<Placed, InstanceId, NextStep, HostConnection*, std::pair<string, string>>();
  containers<std::vector<HttpRoute>, std::vector<GoodSpec>, std::vector<ObservedInstance>,
             std::vector<InstanceFailure>, std::vector<protocol::ServerTraffic>,
             std::vector<protocol::Answers>>();
  sets<HostName, ServiceName, InstanceId>();
  maps<ServiceName, Manifest, Desired, ServiceEndpoints>();
  maps<HostName, Error, string, Host, HostState, Result<HostConnection*>, Result<HostReport>>();
  maps<int, string, Held>();
}

}  // namespace common_instances
