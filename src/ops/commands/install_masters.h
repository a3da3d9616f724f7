// `serve --install` and `serve --uninstall`.
#pragma once

#include <string>
#include <vector>

#include "ops/commands/roll_out.h"

namespace cctl::ops {

struct MastersRequest {
  std::string program{};  // the path of this executable
  Millis lock_wait{0};
  bool skip_unreachable = false;
  std::string evidence{};
  bool drops_unreachable = false;  // a skipped host gets no master, in place of an error
};

struct MastersOutcome {
  std::vector<HostName> masters{};  // installed or removed
  std::vector<HostName> skipped{};  // unreachable
  Version version{};
  std::string leader{};
  DeployOutcome deployed{};  // if it has an error or a failure, the masters are not installed
};

// Deploys the masters only after each of them has logged in to every host. Can be repeated.
[[nodiscard]] Result<MastersOutcome> installMasters(Operation& operation,
                                                    const MastersRequest& request);

// Also removes what an incomplete install left. Can be repeated.
[[nodiscard]] Result<MastersOutcome> uninstallMasters(Operation& operation,
                                                      const MastersRequest& request);

// For `unbootstrap`: removes the masters' keys from these hosts. It needs no quorum, and no shim
// there. Returns the hosts that failed.
HostErrors revokeMastersOn(Operation& operation, const std::vector<HostConnection*>& hosts);

// Whether the installed masters run with other hosts, options or a certificate than `serve` has.
[[nodiscard]] Result<bool> needsNewInstall(Operation& operation);

}  // namespace cctl::ops
