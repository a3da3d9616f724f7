#include "ops/artifacts/lost_sign_off.h"

#include "model/plan/plan.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/specs.h"
#include "release/sign_off.h"

namespace cctl::ops {
namespace {

using AllowedSigners = std::vector<release::AllowedSigner>;

std::map<std::string, const char*> versionsForEmergency(const Desired& desired) {
  std::map<std::string, const char*> roles{{desired.version, "running"}};
  for (const GoodSpec& good : desired.good)
    if (roles.size() == 1) roles.emplace(good.version, "last good");
  roles.erase(kSystemVersion);
  return roles;
}

// False also if no host shows the release. `signed_as` has its name and version.
bool lacksSignOff(Operation& operation, const AllowedSigners& allowed, const Placement& placement,
                  ReleaseInfo signed_as) {
  const SignOff& policy = operation.inventory().sign_off;
  std::vector<release::StoredSignature> signatures;
  for (const HostName& name : hostsOf(placement)) {
    operation.fleet.begin({name}, Need::kShim);
    const auto contents = operation.fleet.await(name).and_then([&](HostConnection* host) {
      return host->shim->call<protocol::ReleaseContents>(
          protocol::ReleaseShowRequest{placement.front().instance.service.str(),
                                       signed_as.version.str()},
          Deadline::in(kRequestTimeout), operation.cancel);
    });
    if (!contents) continue;
    signed_as.digest = contents->digest;
    signed_as.files = fileEntriesOf(contents->files);
    for (const std::string& text : contents->signatures)
      if (std::ranges::count(signatures, text, &release::StoredSignature::text) == 0)
        signatures.push_back({name.str(), text});
    const auto verdict = release::judgeSignatures(
        policy, &allowed, release::ReleaseStore::sums(signed_as), signatures, SystemClock().wall());
    if (release::checkSignOff(policy, signed_as, verdict)) return false;
  }
  return !signed_as.digest.empty();
}

}  // namespace

void warnOfLostSignOff(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  if (!inventory.sign_off.required || !operation.reported->isNew("lost sign-off")) return;
  const auto allowed = release::loadAllowedSigners(inventory.sign_off.allowed_signers);
  const auto all = readAllDesired(operation.registers);
  if (!allowed || !all) return;  // the commands that need them report that
  for (const auto& [service, desired] : *all) {
    if (desired.spec_digest.empty() || inventory.findService(service) == nullptr ||
        inventory.isConsulAgent(service) || inventory.teamOf(service) != nullptr)
      continue;
    Placement placement = placementOf(service, desired);
    std::erase_if(placement,
                  [&](const Placed& one) { return !inventory.hosts.contains(one.host); });
    for (const auto& [version, role] : versionsForEmergency(desired)) {
      const ServiceName name = storedName(inventory, service, Version(version));
      if (lacksSignOff(operation, *allowed, placement, {name, Version(version), {}, {}, {}}))
        operation.warnOnce(
            name.str(),
            fmt::format("the {2} release, {1}, is no longer signed off, so no rollback or move can "
                        "use it; run 'clusterctl release sign {0} {1}', and then 'clusterctl "
                        "release push {0} {1}'",
                        name, version, role));
    }
  }
}

}  // namespace cctl::ops
