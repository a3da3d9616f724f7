#include "cli/repository/older_masters.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/append.h"
#include "cli/remote/token_session.h"
#include "model/config/master_service.h"
#include "transport/known_hosts.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

bool knowsKeyOfRegistryHost(const Inventory& inventory, const CancelToken& cancel) {
  ssh::SshConfig config(ssh::homeDirectory());
  return std::ranges::any_of(inventory.registry_hosts, [&](const HostName& name) {
    const auto host = config.resolve(ops::targetOf(inventory.hosts.at(name)),
                                     Deadline::in(ssh::kDefaultConnectTimeout), &cancel);
    if (!host) return false;
    std::vector<std::string> files = host->user_known_hosts;
    appendTo(files, host->global_known_hosts);
    const auto known = ssh::KnownHosts::load(files);
    return known && known->firstKey(host->knownName(), host->knownPort());
  });
}

// The progress of a connection is no part of what `init` reports.
Result<std::string> askVersionOfMasters(Context& init) {
  Globals globals = init.globals();
  globals.quiet = true;
  Context context(std::move(globals), init.typed(), init.shim(), init.cancel(), {}, init.backend());
  context.onlyLook();
  CCTL_TRY(ops::Operation * operation, context.operation());
  operation->fleet.begin(operation->inventory().registry_hosts, ops::Need::kShim);
  CCTL_TRY(const ops::Desired masters,
           ops::readDesired(operation->registers, ServiceName(kMasterService)));
  return masters.version;
}

}  // namespace

void warnOfOlderMasters(Context& context, const Inventory& inventory, const VersionedUses& uses) {
  if (uses.empty() || isServerSet() || !knowsKeyOfRegistryHost(inventory, context.cancel())) return;
  const std::string masters = askVersionOfMasters(context).value_or("");
  if (const Result<void> accepted = checkMastersAccept(masters, uses); !accepted)
    context.progress().warning("", accepted.error().message);
}

}  // namespace cctl::cli
