#include "serve/alerts/test_alerts.h"

#include "base/build.h"
#include "base/digest.h"
#include "model/config/master_service.h"
#include "ops/masters/master_binary.h"
#include "serve/alerts/alert_targets.h"

namespace cctl::serve {
namespace {

using TargetNames = std::map<std::string, std::string>;  // by targetKey()

Result<void> resultOfTarget(const Result<std::vector<std::string>>& answers,
                            const std::string& key) {
  if (!answers) return fail(answers.error());
  const std::string problem =
      ops::problemInAnswers(*answers, key)
          .value_or("this master does not have the target yet; run 'clusterctl sync'");
  return problem.empty() ? Result<void>() : fail(Code::kFailed, "{}", problem);
}

// Each master sends, because any of them may lead next.
void sendFromMasters(ops::Operation& operation, const TargetNames& targets, const std::string& text,
                     std::vector<TestDelivery>& deliveries) {
  const ServiceName service(kMasterService);
  const Result<ops::Desired> masters = ops::readDesired(operation.registers, service);
  if (!masters)
    operation.events.warning("", "no installed master was tested: " + masters.error().message);
  if (!masters || masters->version.empty() || !isMasterService(operation.inventory(), service))
    return;
  std::vector<HostName> hosts;
  for (const auto& [index, host] : masters->placement) hosts.emplace_back(host);
  operation.fleet.begin(hosts, ops::Need::kShim);
  const auto answers = ops::forEachOf<std::vector<std::string>>(
      operation.fleet, hosts, [&](const HostName& name) -> Result<std::vector<std::string>> {
        CCTL_TRY(ops::HostConnection * host, operation.fleet.await(name));
        return ops::askMasterBinary(
            operation, *host, Version(masters->version),
            fmt::format("--test-alerts={}, from the master on {}", text, name));
      });
  for (size_t i = 0; i < hosts.size(); ++i)
    for (const auto& [key, name] : targets)
      deliveries.push_back({name, hosts[i], resultOfTarget(answers[i], key)});
}

}  // namespace

Result<std::vector<TestDelivery>> sendTestAlerts(ops::Operation& operation) {
  const Inventory& inventory = operation.inventory();
  TargetNames targets;
  for (const LeaderAlert& rule : inventory.leader_alerts)
    targets.emplace(targetKey(rule), targetName(rule));
  CCTL_TRY(const SecretValues secrets, resolveAlertSecrets(operation));
  const Alert alert{
      "test/" + randomHex(8), "test", "", "", "a test by " + operation.identity.text(),
      SystemClock().wall()};
  std::vector<TestDelivery> deliveries;
  for (auto& [key, sent] : deliverToAll(inventory, alert, secrets, operation.cancel))
    deliveries.push_back({targets.at(key), {}, std::move(sent)});
  CCTL_CHECK(storeAlertSecrets(operation, secrets));
  sendFromMasters(operation, targets, alert.text, deliveries);
  return deliveries;
}

}  // namespace cctl::serve
