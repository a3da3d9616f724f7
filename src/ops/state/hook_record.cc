#include "ops/state/hook_record.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/stored_format.h"

namespace cctl::ops {
namespace {

constexpr int kHookRecordFormat = 1;
constexpr size_t kMostPrepared = 200;

std::string hookRecordKey(const ServiceName& service) { return "hooks/" + service.str(); }

JsonText encodeHookRecord(const HookRecord& record) {
  Json running;
  if (const auto& run = record.running)
    running = {{"hook", hookName(run->hook)},
               {"version", run->version},
               {"host", run->host.str()},
               {"id", run->id}};
  return {dumpJson(Json{{"format", kHookRecordFormat},
                        {"running", running},
                        {"prepared", record.prepared},
                        {"post_due", record.post_due},
                        {"undone", record.undone}})};
}

Result<HookRecord> decodeHookRecord(const JsonText& value, const std::string& key) {
  HookRecord record;
  if (value.isNull()) return record;
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kHookRecordFormat, "register " + key));
  try {
    record.prepared = json.at("prepared").get<std::vector<std::string>>();
    record.post_due = json.at("post_due");
    record.undone = json.value("undone", record.undone);
    if (const Json& run = json.at("running"); !run.is_null()) {
      const bool is_post = run.at("hook").get<std::string>() == hookName(DeployHook::kPostDeploy);
      record.running =
          HookRun{is_post ? DeployHook::kPostDeploy : DeployHook::kPreDeploy,
                  run.at("version").get<std::string>(), HostName(run.at("host").get<std::string>()),
                  run.at("id").get<std::string>()};
    }
    return record;
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register {}: {}", key, jsonProblem(error));
  }
}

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
  const std::string key = hookRecordKey(service);
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(key));
  return decodeHookRecord(stored.value, key);
}

Result<void> updateHookRecord(registry::Registers& registers, const ServiceName& service,
                              const std::function<void(HookRecord&)>& change) {
  const std::string key = hookRecordKey(service);
  CCTL_CHECK(registry::update(registers, key,
                              [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
                                CCTL_TRY(HookRecord record, decodeHookRecord(stored.value, key));
                                change(record);
                                if (record.empty()) return JsonText{};
                                return encodeHookRecord(record);
                              }));
  return {};
}

}  // namespace cctl::ops
