#include "model/config/defaults.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "model/config/unset_keys.h"
#include "model/core/port_scope.h"
#include "model/render/member_uses.h"

namespace cctl {
namespace {

constexpr Millis kListenerTimeout = std::chrono::minutes(5);
constexpr Millis kReadyInterval{5'000};
constexpr Millis kReadyCommandInterval{30'000};
constexpr int kPrivateLogMode = 0640;

struct DefaultValues {
  bool has_own_account;
  bool awaits_listener;
  bool repeats_readiness;
  Liveness partly_written_liveness;  // also that of a watchdog
  Millis saving_grace;
  bool lets_any_files_be_saved;  // also without `stateful`
  bool has_private_logs;
  bool follows_endpoints;
  bool guards_ports;
};

DefaultValues valuesOf(Defaults defaults) {
  if (defaults == Defaults::kUpTo0_11)
    return {.has_own_account = false,
            .awaits_listener = false,
            .repeats_readiness = false,
            .partly_written_liveness = {{}, Millis(1'000), Millis(500), 3},
            .saving_grace = Millis(0),
            .lets_any_files_be_saved = false,
            .has_private_logs = false,
            .follows_endpoints = false,
            .guards_ports = false};
  return {.has_own_account = true,
          .awaits_listener = true,
          .repeats_readiness = true,
          .partly_written_liveness = {},
          .saving_grace = std::chrono::minutes(5),
          .lets_any_files_be_saved = defaults > Defaults::kOf0_12,
          .has_private_logs = true,
          .follows_endpoints = true,
          .guards_ports = true};
}

void completeReadiness(const DefaultValues& values, Manifest& manifest) {
  Health& health = manifest.health;
  const bool has_probe = !std::holds_alternative<NoProbe>(health.ready);
  const bool has_timeout = setsKey(manifest, "health.start_timeout");
  health.may_start_late = manifest.stateful && !has_timeout;
  health.awaits_listener =
      values.awaits_listener && !manifest.container && !setsKey(manifest, "health.ready") &&
      std::ranges::any_of(manifest.ports, [](const Port& one) { return !one.udp && !one.socket; });
  if (health.awaits_listener && !has_timeout) health.start_timeout = kListenerTimeout;

  health.repeats_by_default = values.repeats_readiness && (has_probe || manifest.container) &&
                              !setsKey(manifest, "health.ready.interval") &&
                              !std::holds_alternative<NotifyProbe>(health.ready) &&
                              !manifest.isReplicaSet() && !isBuiltIn(manifest.service);
  if (health.repeats_by_default && has_probe)
    health.ready_interval =
        std::holds_alternative<ExecProbe>(health.ready) ? kReadyCommandInterval : kReadyInterval;
}

void completeLiveness(const DefaultValues& values, Manifest& manifest) {
  std::optional<Liveness>& live = manifest.health.live;
  if (!live) return;
  const bool has_interval = setsKey(manifest, "health.live.interval");
  const bool has_failures = setsKey(manifest, "health.live.failures");
  if (!has_interval && !has_failures && !live->timeout &&
      !std::holds_alternative<NotifyProbe>(live->probe))
    return;
  const Liveness& usual = values.partly_written_liveness;
  if (!has_interval) live->interval = usual.interval;
  if (!has_failures) live->failures = usual.failures;
  if (!live->timeout) live->timeout = usual.timeout;
}

}  // namespace

bool isBuiltIn(const ServiceName& service) {
  const std::string& name = service.str();
  return name == kMasterService || name == kIngressService || name == kConsulService;
}

bool isGuardedPort(const Manifest& manifest, const Port& port) {
  return valuesOf(manifest.defaults).guards_ports && manifest.hasPrivateNetwork() &&
         !port.is_public &&
         scopeOfPort(*manifest.container, port.name) == PortScope::kPublishedAddress;
}

bool hasOwnHome(const Manifest& manifest) {
  return manifest.defaults >= Defaults::kCurrent && manifest.hasAutoAccount() &&
         !isBuiltIn(manifest.service);
}

bool hasDefaultSandbox(const Manifest& manifest) {
  return hasOwnHome(manifest) && !manifest.sandbox && manifest.openings == SandboxOpenings();
}

Sandbox sandboxOf(const Manifest& manifest) {
  const bool is_implied = hasOwnHome(manifest) || manifest.openings != SandboxOpenings();
  return manifest.sandbox.value_or(is_implied ? Sandbox::kBasic : Sandbox::kOff);
}

Manifest withoutSandboxDefaults(Manifest manifest) {
  manifest.defaults = std::min(manifest.defaults, Defaults::kBeforeSandbox);
  return manifest;
}

void applyDefaults(Manifest& manifest) {
  const DefaultValues values = valuesOf(manifest.defaults);
  manifest.has_default_user = values.has_own_account && manifest.user.empty() &&
                              !manifest.container && !isBuiltIn(manifest.service);
  if (manifest.has_default_user) manifest.user = kAutoUser;
  if (!manifest.logs.mode && (values.has_private_logs || manifest.user == kAutoUser))
    manifest.logs.mode = kPrivateLogMode;
  for (ServiceLink& link : manifest.links)
    link.waits_once = !setsKey(manifest, "connect." + link.name + ".wait");
  if (manifest.isJob()) return;
  completeReadiness(values, manifest);
  completeLiveness(values, manifest);
  manifest.restart.retries_slowly =
      manifest.restart.policy != RestartPolicy::kNever && !setsKey(manifest, "restart.limit");
  const bool may_save =
      manifest.stateful || (values.lets_any_files_be_saved && manifest.leavesStateOpen() &&
                            !isBuiltIn(manifest.service));
  if (may_save && !setsKey(manifest, "stop.grace"))
    manifest.stop.saving_grace = values.saving_grace;
}

void applyDefaultReactions(Manifest& manifest, const std::map<std::string, Template>& templates) {
  manifest.default_on_change.clear();
  if (!valuesOf(manifest.defaults).follows_endpoints || manifest.depends_on.empty() ||
      manifest.isJob() || isBuiltIn(manifest.service))
    return;
  const std::vector<TemplateText> files = configTexts(manifest, templates, ConfigFiles::kReloaded);
  const std::vector<TemplateText> not_reloaded =
      configTexts(manifest, templates, ConfigFiles::kReadAtStart);
  std::vector<TemplateText> of_process = manifest.run;
  for (const auto& [name, value] : manifest.env) of_process.push_back(value);

  for (const ServiceName& needed : manifest.depends_on) {
    if (manifest.on_change.contains(needed)) continue;
    if (mayListInstances(not_reloaded, needed)) {
      manifest.default_on_change[needed] = OnChange::kRestart;
      continue;
    }
    const bool needs_new_process = mayListInstances(of_process, needed);
    if (!needs_new_process && !mayListInstances(files, needed)) continue;
    OnChange& action = manifest.default_on_change[needed];
    if (manifest.reload && !needs_new_process)
      action = OnChange::kReload;
    else
      action = manifest.stateful ? OnChange::kNone : OnChange::kRestart;
  }
}

}  // namespace cctl
