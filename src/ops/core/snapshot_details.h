// The parts of a snapshot that take requests of their own. engine/observe_details fills in those
// that a caller asks for.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "model/plan/plan.h"

namespace cctl::ops {

// Why dependent services are reconfigured.
enum class Why {
  kProposed,   // a change that is rolled back if a dependent service fails with it
  kRollback,   // the same, but only a service with `on_change` can undo it
  kChanged,    // a change that stays
  kRestored,   // the earlier endpoints are back
  kLookedFor,  // no change; it completes one that an earlier command did not finish
};

// How a dependent service takes new endpoints.
struct Reaction {
  OnChange action = OnChange::kNone;
  Why why = Why::kLookedFor;
  // Drained instances keep their process and their files until the drain ends. If this names some
  // of them, only those follow.
  std::set<int> returning{};
};

// A generation whose files have old endpoints.
struct StaleInstance : OldGeneration {
  bool is_lost = false;                // none of the endpoints in its files serves
  std::vector<ServiceName> emptied{};  // dependencies whose last endpoint leaves its config
  bool needs_only_files = false;       // whatever the reaction is
};

struct Renderings {
  Reaction reaction{};
  std::string digest{};  // of today's endpoints
  std::vector<StaleInstance> stale{};
  std::map<Placed, Error> unknown{};  // kBadInput: it cannot be rendered with today's endpoints
  // Another command has withdrawn every endpoint of a dependency. That command updates the stale
  // instances, so this one does not.
  bool is_deferred = false;
  bool is_postponed = false;  // this command starts the service later, and running ones wait
  // The instances that once did not stay ready with these endpoints, and now accept them.
  std::set<int> accepting{};
  // an instance still fails with them, so the others keep the old ones
  std::optional<Error> refusal{};
};

struct Details {
  Renderings renderings{};
  std::set<HostName> unstaged{};       // failover candidates that lack the release, spec or values
  bool has_stale_routes = false;       // the ingress has those of another spec
  std::set<HostName> stale_proxies{};  // of the ingress: they have another table than the registry
  // By host, which of "alerts" and "views" are outdated; neither if a view has to be tried again.
  // Only the snapshot without a service has this.
  std::map<HostName, std::vector<std::string>> stale_settings{};
};

}  // namespace cctl::ops
