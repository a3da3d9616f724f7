#include "protocol/features.h"

#include <algorithm>
#include <array>

#include "model/core/auto_account.h"
#include "model/core/schedule.h"
#include "protocol/containers.h"
#include "protocol/generation_spec.h"
#include "protocol/links.h"
#include "protocol/runs.h"
#include "protocol/tmp_dir.h"

namespace cctl::protocol {
namespace {

struct Feature {
  const char* name;
  bool (*in_spec)(const GenerationSpec&) = nullptr;
  bool (*in_reconfigure)(const ReconfigureRequest&) = nullptr;
};

bool schedulesProofs(const std::optional<BackupSpec>& backup) {
  return backup &&
         (backup->skips_checks || !backup->check_cron.empty() || !backup->verify_cron.empty());
}

constexpr auto kFeatures = std::to_array<Feature>({
    {"aliases",
     [](const auto& spec) { return spec.container && !spec.container->aliases.empty(); }},
    {"assets", [](const auto& spec) { return spec.container && !spec.container->assets.empty(); }},
    {kBackupFeature, [](const auto& spec) { return spec.backup.has_value(); },
     [](const auto& request) { return request.backup.has_value(); }},
    {"backup.database", [](const auto& spec) { return spec.backup && spec.backup->is_built_in; },
     [](const auto& request) { return request.backup && request.backup->is_built_in; }},
    {"backup.omit", [](const auto& spec) { return spec.backup && !spec.backup->omit.empty(); },
     [](const auto& request) { return request.backup && !request.backup->omit.empty(); }},
    {kVerifyFeature, [](const auto& spec) { return schedulesProofs(spec.backup); },
     [](const auto& request) { return schedulesProofs(request.backup); }},
    {"capabilities", [](const auto& spec) { return !spec.capabilities.empty(); }},
    {"check", [](const auto& spec) { return spec.check.has_value(); },
     [](const auto& request) { return request.check.has_value(); }},
    {kConnectFeature, [](const auto& spec) { return !spec.links.empty(); }},
    {kLocalLinkFeature,
     [](const auto& spec) { return std::ranges::any_of(spec.links, &Link::to_loopback); }},
    {kChosenPortFeature,
     [](const auto& spec) { return std::ranges::any_of(spec.links, &Link::hasChosenPort); }},
    {kStoppedLinkFeature,
     [](const auto& spec) { return std::ranges::any_of(spec.links, &Link::fails_if_stopped); }},
    {kGuestFeature, [](const auto& spec) { return !spec.data_of.empty(); }},
    {kDrainFeature},
    {"health.grpc",
     [](const auto& spec) {
       return spec.ready.kind == ProbeKind::kGrpc ||
              (spec.live && spec.live->probe.kind == ProbeKind::kGrpc);
     }},
    {"health.ready.interval", [](const auto& spec) { return spec.ready.interval.has_value(); }},
    {"hooks.pre_start", [](const auto& spec) { return spec.pre_start.has_value(); },
     [](const auto& request) { return request.pre_start.has_value(); }},
    {kImageFeature, [](const auto& spec) { return spec.container.has_value(); }},
    {"init: auto", [](const auto& spec) { return spec.container && spec.container->auto_init; }},
    {kNatFeature,
     [](const auto& spec) {
       return spec.container && spec.container->outbound != Outbound::kDefault;
     }},
    {"ports.all_addresses",
     [](const auto& spec) { return spec.container && !spec.container->all_address_ports.empty(); }},
    {"ports.udp", [](const auto& spec) { return !spec.udp_ports.empty(); }},
    {kPrimaryFeature,
     [](const auto& spec) {
       return !spec.primary_probe.empty() ||
              std::ranges::any_of(spec.links, &Link::follows_primary);
     }},
    {"release.none", [](const auto& spec) { return spec.no_release; }},
    {"reload", [](const auto& spec) { return spec.reload || spec.reload_signal != 0; },
     [](const auto& request) { return request.reload || !request.spec_digest.empty(); }},
    {"restart.limit", [](const auto& spec) { return spec.restart.unlimited; }},
    {"restart.memory", [](const auto& spec) { return spec.restart.memory_above.has_value(); }},
    {kRunInsideFeature},
    {"schedule", [](const auto& spec) { return spec.schedule.has_value(); }},
    {"schedule.deploy",
     [](const auto& spec) { return spec.schedule && spec.schedule->cron == kAtDeploy; }},
    {"secrets", [](const auto& spec) { return spec.private_files; },
     [](const auto& request) { return request.private_files; }},
    {"setuid", [](const auto& spec) { return spec.container && spec.container->setuid; }},
    {"shared", [](const auto& spec) { return !spec.shared.empty(); }},
    {"stateful", [](const auto& spec) { return spec.stateful; }},
    {"stateful with start-first", [](const auto& spec) { return spec.overlaps; }},
    {"stop.target", [](const auto& spec) { return spec.stop_main_only; }},
    {kTmpDirFeature, [](const auto& spec) { return usesTmpDir(spec); },
     [](const auto& request) { return usesTmpDir(request); }},
    {"user: auto", [](const auto& spec) { return isAutoAccount(spec.user); }},
    {"workdir", [](const auto& spec) { return !spec.workdir.empty(); }},
});

template <typename Predicate>
std::vector<std::string> featuresWhere(Predicate matches) {
  std::vector<std::string> names;
  for (const Feature& feature : kFeatures)
    if (matches(feature)) names.emplace_back(feature.name);
  return names;
}

}  // namespace

std::vector<std::string> supervisorFeatures() {
  return featuresWhere([](const Feature&) { return true; });
}

std::vector<std::string> requiredFeatures(const GenerationSpec& spec) {
  return featuresWhere([&](const Feature& one) { return one.in_spec && one.in_spec(spec); });
}

std::vector<std::string> requiredFeatures(const ReconfigureRequest& request) {
  return featuresWhere(
      [&](const Feature& one) { return one.in_reconfigure && one.in_reconfigure(request); });
}

std::string stoppedBy(const InstanceStatus& status) {
  constexpr std::string_view kOldPrefix = "stopped by ";
  const bool is_in_note = status.stopped_by.empty() && status.current &&
                          status.state == InstanceState::kStopped &&
                          status.note.starts_with(kOldPrefix);
  return is_in_note ? status.note.substr(kOldPrefix.size()) : status.stopped_by;
}

bool hasFeature(const HelloReply& hello, std::string_view name) {
  return std::find(hello.features.begin(), hello.features.end(), name) != hello.features.end();
}

std::vector<std::string> missingFeatures(const HelloReply& hello,
                                         std::vector<std::string> required) {
  std::erase_if(required, [&](const std::string& name) { return hasFeature(hello, name); });
  return required;
}

}  // namespace cctl::protocol
