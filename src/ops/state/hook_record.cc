#include "ops/state/hook_record.h"

#include <algorithm>
#include <array>
#include <utility>

#include "ops/state/record_codec.h"

namespace cctl::ops {

static auto enumNames(DeployHook /*hook*/) {
  const auto named = [](DeployHook hook) { return std::pair(hook, hookName(hook)); };
  return std::array{named(DeployHook::kPreDeploy), named(DeployHook::kPostDeploy)};
}
CCTL_DESCRIBE(HookRun) {
  v("hook", m.hook), v("version", m.version), v("host", m.host), v("id", m.id);
}
CCTL_DESCRIBE(HookRecord) {
  v("running", m.running), v("prepared", m.prepared), v("post_due", m.post_due);
  v.added("undone", m.undone);
}

namespace {

constexpr size_t kMostPrepared = 200;

std::string hookRecordKey(const ServiceName& service) { return "hooks/" + service.str(); }

}  // namespace

std::string_view hookName(DeployHook hook) {
  return hook == DeployHook::kPreDeploy ? "pre_deploy" : "post_deploy";
}

bool HookRecord::isPrepared(const std::string& version) const {
  return std::find(prepared.begin(), prepared.end(), version) != prepared.end();
}

void HookRecord::finish(bool succeeded) {
  const std::optional<HookRun> run = std::exchange(running, std::nullopt);
  if (!run || !succeeded) return;
  if (run->hook == DeployHook::kPostDeploy) {
    if (post_due == run->version) post_due.clear();
    return;
  }
  undone.erase(run->version);
  prepared.push_back(run->version);
  if (prepared.size() > kMostPrepared) prepared.erase(prepared.begin());
}

bool isNewVersion(const Desired& desired, const std::string& version) {
  return desired.version != version &&
         std::none_of(desired.good.begin(), desired.good.end(),
                      [&](const GoodSpec& good) { return good.version == version; });
}

Result<HookRecord> readHookRecord(registry::Registers& registers, const ServiceName& service) {
  return readRecord<HookRecord>(registers, hookRecordKey(service));
}

Result<void> updateHookRecord(registry::Registers& registers, const ServiceName& service,
                              const std::function<void(HookRecord&)>& change) {
  const std::string key = hookRecordKey(service);
  CCTL_CHECK(registry::update(
      registers, key, [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
        CCTL_TRY(HookRecord record, readRecord<HookRecord>(stored.value, key));
        change(record);
        if (record.empty()) return JsonText{};
        return writeRecord(record);
      }));
  return {};
}

}  // namespace cctl::ops
