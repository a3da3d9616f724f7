// The register hooks/S: which deploy hooks of a service have run, and which one is running. A hook
// can outlive the lock of the command that started it, so it is recorded before it starts.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "ops/state/records.h"

namespace cctl::ops {

enum class DeployHook { kPreDeploy, kPostDeploy };
std::string_view hookName(DeployHook hook);  // "pre_deploy"

struct HookRun {
  DeployHook hook = DeployHook::kPreDeploy;
  std::string version{};
  HostName host{};
  std::string id{};  // protocol::RunRequest::id
};

struct HookRecord {
  std::optional<HookRun> running{};     // started or about to be, without a recorded result
  std::vector<std::string> prepared{};  // versions whose pre_deploy succeeded, the newest last
  std::string post_due{};               // the version whose post_deploy has yet to succeed
  std::set<std::string>
      undone{};  // versions whose pre_deploy ran after a snapshot that was restored

  bool empty() const { return !running && prepared.empty() && post_due.empty() && undone.empty(); }
  bool isPrepared(const std::string& version) const;
  // Takes the result of `running`.
  void finish(bool succeeded);
};

// Whether no deploy has brought this version yet, as far as the registry remembers.
bool isNewVersion(const Desired& desired, const std::string& version);

[[nodiscard]] Result<HookRecord> readHookRecord(registry::Registers& registers,
                                                const ServiceName& service);
// An empty record deletes the register.
[[nodiscard]] Result<void> updateHookRecord(registry::Registers& registers,
                                            const ServiceName& service,
                                            const std::function<void(HookRecord&)>& change);

}  // namespace cctl::ops
