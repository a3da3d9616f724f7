// Decides how long a drain may last. Pure.
#pragma once

#include "model/config/manifest.h"

namespace cctl::ops {

struct DrainTime {
  Millis least{0};  // the shortest drain; at most a second
  Millis most{0};
  Millis most_if_queued{0};     // while an accept queue has connections, which a stop would reset
  Millis most_if_requested{0};  // while a proxy has an open request that is no stream
};

struct DrainSituation {
  Millis planned{0};
  bool others_serve = false;
  bool comes_back = false;  // the instances were withdrawn until they run again
  bool is_rollback = false;
};

DrainTime drainTimeOf(const Manifest& manifest, const DrainSituation& situation);

// Whether the proxies hold new visitors meanwhile, which limits the drain.
bool keepsVisitorsWaiting(const Manifest& manifest, const DrainSituation& situation);

}  // namespace cctl::ops
