// Has the installed leader copy a release between hosts, so that it crosses the operator's uplink
// once. The leader passes the upload's pack on where that fits (relayed_pack.h).
#pragma once

#include <functional>
#include <map>
#include <vector>

#include "ops/artifacts/push.h"

namespace cctl::ops {

struct HostStaging {
  // The service under whose name the host has the release; empty if it needs the files.
  std::function<Result<ServiceName>(HostConnection&)> held_by;
  std::function<Result<PushOutcome>(HostConnection&)> upload;
  bool share = false;  // as in PushRequest
};

// Whether a leader runs that can copy releases.
bool hasInstalledLeader(Operation& operation);

// Uploads the release to one of the hosts unless a host has it, and has the leader bring it to the
// others. Returns those that have got it. It cannot fail: the caller then verifies each host, and
// uploads what is still missing. Without installed masters, and for a small release, it does
// nothing.
std::map<HostName, PushOutcome> spreadThroughLeader(Operation& operation,
                                                    const ReleaseSource& release,
                                                    const std::vector<HostConnection*>& hosts,
                                                    const HostStaging& staging);

}  // namespace cctl::ops
