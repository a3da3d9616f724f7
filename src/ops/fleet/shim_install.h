// Sends the embedded shim to a host, and runs its installer.
#pragma once

#include "model/config/inventory.h"
#include "ops/fleet/host_pool.h"
#include "transport/bootstrap.h"

namespace cctl::ops {

// The executable that is placed on hosts, as it is embedded in clusterctl.
struct ShimImage {
  std::string_view bytes;
  std::string sha256;
  std::string version;
  std::string_view aarch64_bytes{};  // the same shim for aarch64; empty: not embedded
};

struct ShimInstall {
  const ShimImage& shim;
  size_t forks = 1;    // hosts that are served at once
  bool force = false;  // also if the shim is up to date
  bool confirms_machine = false;
};
[[nodiscard]] Result<ssh::BootstrapResult> installShim(const Inventory& inventory,
                                                       const ShimInstall& install,
                                                       HostConnection& connection,
                                                       const CancelToken* cancel);

}  // namespace cctl::ops
