#include "ops/masters/master_logins.h"

#include "model/config/master_service.h"
#include "ops/masters/master_binary.h"
#include "ops/state/master_record.h"

namespace cctl::ops {

// All masters use the same logins, so one stands for all.
std::map<HostName, std::string> findFailingMasterLogins(Operation& operation,
                                                        const std::vector<HostName>& hosts) {
  const MasterRecord record = readMasterRecord(operation.registers).value_or(MasterRecord());
  if (record.keys.empty()) return {};
  const auto desired = readDesired(operation.registers, ServiceName(kMasterService));
  if (!desired || desired->version.empty()) return {};
  for (HostConnection* master : connectedOf(operation.fleet, hosts)) {
    if (!record.keys.contains(master->name)) continue;
    const auto answers = askMasterBinary(operation, *master, Version(desired->version),
                                         "--try-bundle=" + record.bundle);
    if (!answers) continue;
    std::map<HostName, std::string> failures;
    for (const HostName& host : hosts) {
      const std::string why =
          withoutHost(host, problemInAnswers(*answers, host.str()).value_or(""));
      // The rest of a refusal is advice for a person's own keys.
      if (!why.empty())
        failures[host] =
            fmt::format("the master on {} cannot log in again, as it must after a reboot: {}",
                        master->name, why.substr(0, why.find("; tried:")));
    }
    return failures;
  }
  return {};
}

}  // namespace cctl::ops
