#include "shim/control/host_faults.h"

#include <algorithm>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/install/machine.h"
#include "shim/nat/host_setup.h"
#include "shim/storage/record.h"

namespace cctl::shim {
namespace {

// The process still writes to the files that it has open, and those go when it ends.
bool runsOnRemovedData(const std::string& root, const InstanceRecord& instance) {
  const auto& [service, index] = instance.ref;
  if (std::ranges::none_of(instance.generations,
                           [](const GenerationRecord& one) { return one.process.has_value(); }))
    return false;
  const std::string dir = paths::instanceDir(root, service, index);
  const auto is_data = [&](const std::string& name) {
    return paths::join(dir, name) == paths::dataDir(root, instance.ref.service, instance.ref.index);
  };
  const auto names = listDir(dir);
  return names && std::ranges::none_of(*names, is_data) &&
         readStorageRecord(root, instance.ref).stateful;
}

}  // namespace

protocol::HostFaults findHostFaults(const Host& host, const Links& links, const Views& views) {
  protocol::HostFaults faults{.outages = links.problems(),
                              .stale_views = views.problems(),
                              .is_new_machine = isNewMachine(host.root)};
  faults.shortages = {links.shortage(), host.naming_shortage ? host.naming_shortage() : ""};
  std::erase(faults.shortages, "");
  if (host.socket_problems) faults.outages.append_range(host.socket_problems());
  if (const auto nat = readNatState(); nat && !nat->problem.empty() && hasNatContainers())
    faults.outages.emplace_back("containers have lost their outbound traffic");
  for (const InstanceRecord& instance : host.state.data().instances)
    if (runsOnRemovedData(host.root, instance))
      faults.outages.push_back(fmt::format("the data directory of {}/{} was removed while it runs",
                                           instance.ref.service, instance.ref.index));
  return faults;
}

}  // namespace cctl::shim
