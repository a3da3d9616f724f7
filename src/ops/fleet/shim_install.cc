#include "ops/fleet/shim_install.h"

#include "base/build.h"
#include "ops/fleet/fixed_address.h"

namespace cctl::ops {
namespace {

// The time limit also allows for uploads to all concurrent hosts over one slow line.
constexpr Millis kBootstrapTimeout{120'000};
constexpr int kBootstrapSessions = 4;
constexpr size_t kSlowLine = 64;  // bytes a millisecond
constexpr Millis kLongestSending{600'000};

}  // namespace

Result<ssh::BootstrapResult> installShim(const Inventory& inventory, const ShimInstall& install,
                                         HostConnection& connection, const CancelToken* cancel) {
  const Host& host = *inventory.findHost(connection.name);
  ssh::BootstrapRequest request;
  request.root = inventory.root;
  request.cluster = inventory.cluster;
  request.host = host.name.str();
  request.advertise = fixedAddressOf(host);
  request.shim = install.shim.bytes;
  request.shim_aarch64 = install.shim.aarch64_bytes;
  request.shim_sha256 = install.shim.sha256;
  request.shim_version = install.shim.version;
  request.shim_commit_time = thisBuild().commit_time;
  if (host.ssh.become == Become::kSudo) request.become = ssh::Become::kSudo;
  request.sudo_if_needed = !host.ssh.become;
  request.force = install.force;
  request.confirms_machine = install.confirms_machine;
  const size_t at_once = std::min(install.forks, inventory.hosts.size());
  const size_t size = std::max(request.shim.size(), request.shim_aarch64.size());
  const Millis sending = std::min(Millis(size * at_once / kSlowLine), kLongestSending);
  const Millis sessions = kBootstrapSessions * connection.linkInfo().connect_timeout;
  return ssh::bootstrap(*connection.link, request,
                        Deadline::in(std::max(kBootstrapTimeout, sessions) + sending), cancel);
}

}  // namespace cctl::ops
