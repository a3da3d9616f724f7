#include "protocol/cluster_facts.h"

#include <algorithm>
#include <array>

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(ClusterReleaseRequest) { v("release", m.release); }
CCTL_DESCRIBE(PeersRequest) { v("services", m.services), v("hosts", m.hosts); }

CCTL_DEFINE_REQUEST(ClusterReleaseRequest, "cluster-release")
CCTL_DEFINE_REQUEST(PeersRequest, "peers")

bool isNewWork(std::string_view op) {
  constexpr auto kOps = std::to_array<std::string_view>(
      {"allocate",    "backup",        "cluster-release", "data-accept",     "data-commit",
       "data-write",  "hooks",         "image-pin",       "image-share",     "ingress-put",
       "job-run",     "links-reserve", "pack-put",        "peers",           "prepare",
       "prune",       "push",          "push-list",       "reconfigure",     "release-remove",
       "restart",     "restore",       "restore-load",    "restore-prepare", "restore-revert",
       "run",         "secrets-put",   "secrets-remove",  "signatures-put",  "spec-put",
       "spec-remove", "specs-trim",    "start",           "views",           "chain-fetch",
       "chain-serve"});
  return std::ranges::count(kOps, op) > 0;
}

bool isChange(std::string_view op) {
  constexpr auto kOps = std::to_array<std::string_view>(
      {"fence", "forget", "names-patch", "names-push", "signal", "stop"});
  return isNewWork(op) || std::ranges::count(kOps, op) > 0;
}

}  // namespace cctl::protocol
