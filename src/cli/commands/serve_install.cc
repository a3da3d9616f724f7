#include "cli/commands/serve_install.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/version.h"
#include "cli/commands/ingress_deploy.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "model/config/master_service.h"
#include "ops/artifacts/own_program.h"
#include "ops/commands/install_masters.h"
#include "ops/effects/host_settings.h"
#include "ops/masters/master_binary.h"
#include "ops/state/cluster_release.h"
#include "ops/state/master_record.h"
#include "ops/state/supervision.h"
#include "serve/alerts/alert_targets.h"
#include "serve/core/expiries.h"

namespace cctl::cli {
namespace {

Result<ops::MastersRequest> mastersRequest(const Context& context, bool skip_unreachable) {
  CCTL_TRY(const Millis lock_wait, context.lockWait());
  return ops::MastersRequest{ops::kThisProgram, lock_wait, skip_unreachable, evidenceDirectory()};
}

Json mastersJson(const ops::MastersOutcome& outcome, int exit_code) {
  Json masters = Json::array(), skipped = Json::array();
  for (const HostName& host : outcome.masters) masters.push_back(host.str());
  for (const HostName& host : outcome.skipped) skipped.push_back(host.str());
  return {{"format", 1}, {"masters", masters}, {"skipped_hosts", skipped}, {"exit", exit_code}};
}

std::string skippedHostsLine(const ops::MastersOutcome& outcome) {
  if (outcome.skipped.empty()) return "";
  return fmt::format("skipped {}; run this command again when it is reachable\n",
                     foldHosts(outcome.skipped));
}

std::string masterRouteText(const Inventory& inventory, std::vector<HostName> masters) {
  if (!inventory.serve.route) return "";
  std::erase_if(masters, [&](const HostName& host) {
    return std::ranges::count(inventory.ingress->hosts, host) == 0;
  });
  return fmt::format("in DNS, {0} must lead only to {1}\nhttps://{0}/\n",
                     inventory.serve.route->host, foldHosts(masters));
}

int showInstalled(Context& context, const Inventory& inventory,
                  const ops::MastersOutcome& outcome) {
  const ServeSettings& settings = inventory.serve;
  const ops::DeployOutcome& deployed = outcome.deployed;
  const int exit_code = deployed.error ? exitCodeOf(deployed.error->code)
                                       : failuresExitCode(deployed.failures, outcome.skipped);
  Json json = mastersJson(outcome, exit_code);
  json.update({{"version", outcome.version.str()},
               {"leader", outcome.leader.empty() ? Json() : Json(outcome.leader)},
               {"listen", settings.listen.text()},
               {"failures", Json::array()},
               {"error", deployed.error ? Json(deployed.error->message) : Json()}});
  std::string text;
  for (const ops::InstanceFailure& failure : deployed.failures) {
    json["failures"].push_back(failureJson(failure));
    text += failureText(failure);
  }
  if (outcome.leader.empty())
    text += fmt::format("{}the masters were not installed{}\n", evidenceText(deployed),
                        deployed.error ? ": " + deployed.error->message : "");
  else
    text +=
        fmt::format(
            "masters {} run on {}; {} leads\neach listens on {}://{}; 'clusterctl token add NAME' "
            "creates a token to log in\nto open the dashboard from here: clusterctl tunnel {}\n",
            outcome.version, foldHosts(outcome.masters), outcome.leader,
            settings.tls ? "https" : "http", settings.listen.text(), kMasterService) +
        masterRouteText(inventory, outcome.masters);
  context.printEither(json, text + skippedHostsLine(outcome));
  return exit_code;
}

// Until this, the clients and masters of the previous release still work.
Result<void> finishUpgrade(ops::Operation& operation) {
  operation.reached("raise release");
  CCTL_CHECK(ops::raiseClusterRelease(operation.registers, operation.runtime().wall()));
  operation.reached("push release");
  return ops::pushClusterRelease(operation, operation.inventory().host_order);
}

Result<ops::MastersOutcome> installAndRaise(Context& context, const ops::MastersRequest& request) {
  CCTL_TRY(ops::Operation * operation, context.operationOnInventory());
  CCTL_TRY(const SecretValues alert_secrets, serve::resolveAlertSecrets(*operation));
  CCTL_TRY(ops::MastersOutcome outcome, ops::installMasters(*operation, request));
  if (outcome.leader.empty()) return outcome;
  CCTL_CHECK(serve::storeAlertSecrets(*operation, alert_secrets));
  return finishUpgrade(*operation).transform([&] { return std::move(outcome); });
}

void printMasterAnswer(Context& context, const std::string& subject, const Result<void>& result) {
  std::string answer = result ? "ok" : result.error().message;
  std::replace(answer.begin(), answer.end(), '\n', ' ');
  context.print(fmt::format("{}{} {}\n", ops::kMasterAnswer, subject, answer));
}

}  // namespace

Result<int> runInstallMasters(Context& context, bool skip_unreachable) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  const ServeSettings& settings = inventory->serve;
  if (!settings.listen.isLoopback() && !settings.tls && !settings.behind_proxy)
    return fail(Code::kBadInput,
                "serve.listen {}: tokens would cross the network unencrypted; set serve.tls, or "
                "serve.behind_proxy if a proxy terminates TLS",
                settings.listen.text());
  CCTL_CHECK(serve::checkServeCertificate(*inventory, SystemClock().wall()));
  CCTL_TRY(const ops::MastersRequest request, mastersRequest(context, skip_unreachable));
  if (context.globals().dry_run) {
    context.printDryRun(
        fmt::format("install masters on {}, and authorize their SSH keys on {}",
                    foldHosts(settings.hosts.empty() ? inventory->registry_hosts : settings.hosts),
                    foldHosts(inventory->host_order)));
    return kExitOk;
  }
  context.foundAnew();
  context.upgradeCluster();
  CCTL_TRY(const ops::MastersOutcome outcome, installAndRaise(context, request));
  if (!outcome.leader.empty() && settings.route)
    CCTL_CHECK(deployIngress(context, {{.lock_wait = request.lock_wait,
                                        .skip_unreachable = skip_unreachable,
                                        .evidence = request.evidence}}));
  return showInstalled(context, *inventory, outcome);
}

Result<void> upgradeCluster(Context& context, const std::vector<HostName>& untold) {
  CCTL_TRY(ops::Operation * operation, context.operationOnInventory());
  CCTL_TRY(const bool is_older, ops::needsUpgrade(operation->registers));
  CCTL_TRY(const ops::ClusterRelease cluster, ops::readClusterRelease(operation->registers));
  if (!is_older && cluster.release.empty()) return {};  // it is new
  if (context.globals().dry_run) {
    if (is_older)
      context.progress().phase(fmt::format("the cluster would be upgraded to {}", kVersion));
    return {};
  }
  CCTL_TRY(const ops::Supervision supervision, ops::readSupervision(operation->registers));
  CCTL_TRY(const ops::MasterRecord masters, ops::readMasterRecord(operation->registers));
  if (is_older && supervision.has_leader && masters.keys.empty())
    context.progress().warning(
        supervision.leader.name,
        "this master runs in the foreground, and changes nothing from now on; start it again with "
        "this clusterctl");
  // A host that was off during the upgrade has lost its master.
  const bool lacks_master = std::ranges::any_of(untold, [&](const HostName& host) {
    return std::ranges::count(operation->inventory().serve.hosts, host) > 0 &&
           !masters.keys.contains(host);
  });
  if (masters.keys.empty() || !(is_older || lacks_master)) {
    CCTL_CHECK(finishUpgrade(*operation));
  } else {
    CCTL_TRY(ops::MastersRequest request, mastersRequest(context, /*skip_unreachable=*/true));
    request.drops_unreachable = true;
    CCTL_TRY(const ops::MastersOutcome outcome, installAndRaise(context, request));
    const ops::DeployOutcome& deployed = outcome.deployed;
    if (outcome.leader.empty())
      return fail(
          Code::kFailed, "the masters were not upgraded; run 'clusterctl bootstrap' again: {}",
          deployed.error ? deployed.error->message : failureText(deployed.failures.front()));
  }
  if (is_older) context.progress().phase(fmt::format("the cluster now runs {}", kVersion));
  return {};
}

Result<int> runUninstallMasters(Context& context, bool skip_unreachable) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const ops::MastersRequest request, mastersRequest(context, skip_unreachable));
  if (context.globals().dry_run) {
    context.printDryRun("remove the installed masters, and their SSH keys from " +
                        foldHosts(inventory->host_order));
    return kExitOk;
  }
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::MastersOutcome outcome, ops::uninstallMasters(*operation, request));
  const int exit_code = failuresExitCode({}, outcome.skipped);
  const std::string text = outcome.masters.empty() ? "no reachable host runs an installed master\n"
                                                   : fmt::format("removed the masters from {}\n",
                                                                 foldHosts(outcome.masters));
  context.printEither(mastersJson(outcome, exit_code), text + skippedHostsLine(outcome));
  return exit_code;
}

Result<int> showMasterKey(Context& context, const serve::InstalledMaster& installed) {
  CCTL_TRY(const std::vector<std::string> keys, installed.publicKeys());
  for (const std::string& key : keys) context.print(fmt::format("{}{}\n", ops::kMasterAnswer, key));
  return kExitOk;
}

Result<int> tryMasterBundle(Context& context, const serve::InstalledMaster& installed,
                            const std::string& digest) {
  CCTL_TRY(const auto results, installed.tryBundle(digest, &context.cancel()));
  for (const auto& [host, result] : results) printMasterAnswer(context, host.str(), result);
  return kExitOk;
}

Result<int> testMasterAlerts(Context& context, const serve::InstalledMaster& installed,
                             const std::string& text) {
  const serve::Alert alert{"test/" + randomHex(8), "test", "", "", text, SystemClock().wall()};
  CCTL_TRY(const auto results, installed.testAlerts(alert, &context.cancel()));
  for (const auto& [target, result] : results) printMasterAnswer(context, target, result);
  return kExitOk;
}

}  // namespace cctl::cli
