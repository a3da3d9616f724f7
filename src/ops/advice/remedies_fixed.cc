#include "ops/advice/remedies_fixed.h"

#include <fmt/format.h>

namespace cctl::ops {

NextStep stepOf(Remedy remedy, std::string_view subject) {
  switch (remedy) {
    case Remedy::kReadLogs:
      return commandStep("Read the logs", fmt::format("logs {}", subject), Aim::kInspect);
    case Remedy::kSeeDependency:
      return commandStep("See that service", fmt::format("status {}", subject), Aim::kInspect);
    case Remedy::kSeeDifferences:
      return commandStep("See what differs", fmt::format("plan {}", subject), Aim::kInspect);
    case Remedy::kExamineHosts:
      return commandStep("Examine the hosts", "doctor");
    case Remedy::kExamineHost:
      return commandStep("Examine the host", fmt::format("doctor --limit {}", subject));
    case Remedy::kSeeHostLoad:
      return commandStep("See the host", fmt::format("top --limit {}", subject));
    case Remedy::kSeeRegistry:
      return commandStep("See the members", "registry status");
    case Remedy::kSeeEvents:
      return commandStep("See why", fmt::format("events {}", subject));
    case Remedy::kListPorts:
      return commandStep("List the open ports", fmt::format("exec {} -- ss -ltn", subject));
    case Remedy::kListAlerts:
      return commandStep("List the alerts", "alerts");
    case Remedy::kTestAlerts:
      return commandStep("Test the targets", "alerts test");
    case Remedy::kValidate:
      return commandStep("Check it", "validate");
    case Remedy::kInstallMasters:
      return commandStep("Install the masters again", "serve --install");
    case Remedy::kAuthorizeMasters:
      return commandStep("Authorize their keys again", "serve --install");
    case Remedy::kStartMasters:
      return commandStep("Start the masters", fmt::format("start {}", subject));
    case Remedy::kResumeFailover:
      return {
          .label = "Resume", .command = "clusterctl failover resume", .path = "failover/resume"};
    case Remedy::kSync:
      return commandStep("Repair it", "sync");
    case Remedy::kUndrain:
      return commandStep("Send clients to it again", fmt::format("undrain {}", subject));
    case Remedy::kStoreSpec:
      return commandStep("Deploy the inventory's manifest", fmt::format("apply {}", subject));
    case Remedy::kConfirmInstance:
      return commandStep("Confirm it", "sync");
    case Remedy::kRemoveService:
      return commandStep("Remove the service", fmt::format("apply {}", subject));
    case Remedy::kFinishRetire:
      return commandStep("Finish", fmt::format("retire {}", subject));
    case Remedy::kBackUp:
      return commandStep("Try it now", fmt::format("data backup {}", subject));
    case Remedy::kVerifyBackup:
      return commandStep("Try it again", fmt::format("data verify {}", subject));
    case Remedy::kRepairRepository:
      return commandStep("Repair it", fmt::format("data verify {} --repair", subject));
    case Remedy::kStartStandby:
      return commandStep("Start a stopped standby", fmt::format("start {}", subject));
    case Remedy::kApplyDegraded:
      return commandStep("Put a corrected setting into effect on all members at once",
                         fmt::format("apply {} --allow-degraded", subject));
    case Remedy::kRollBackDegraded:
      return commandStep("Undo the last change, if it is the cause",
                         fmt::format("rollback {} --allow-degraded", subject), Aim::kUndo);
    case Remedy::kUpdateIngress:
      return commandStep("Update the ingress", "sync");
    case Remedy::kDeployIngress:
      return commandStep("Deploy the ingress", fmt::format("deploy {}", subject));
    case Remedy::kUpdateCertificate:
      return commandStep("Update the certificate", fmt::format("apply {}", subject));
    case Remedy::kPassRoute:
      return commandStep("Hand the route over", "apply");
    case Remedy::kStartSuccessor:
      return commandStep("Start the route's new service", fmt::format("start {}", subject));
    case Remedy::kDeploySuccessor:
      return commandStep("Deploy the route's new service",
                         fmt::format("deploy {} VERSION", subject));
  }
  return {};
}

}  // namespace cctl::ops
