#include "ops/checkout/job_settings.h"

#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/json.h"
#include "model/config/master_service.h"
#include "model/core/utf8.h"
#include "model/parse/flatten.h"

namespace cctl::ops {
namespace {

constexpr int kJobSettingsFormat = 1;
constexpr size_t kLargestJobManifest = 128U << 10U;

Result<void> checkJobSize(const char* what, size_t size, size_t limit) {
  if (size <= limit) return {};
  return fail(Code::kBadInput,
              "a job can send {} of at most {} KiB; move large files into the release, or deploy "
              "with --version-only",
              what, limit >> 10U);
}

}  // namespace

Result<Node> parseSentManifest(const std::string& text, const std::string& name) {
  CCTL_CHECK(checkJobSize("a manifest", text.size(), kLargestJobManifest));
  Node manifest;
  if (Problems problems; !parseYaml(text, name, manifest, problems))
    return fail(toError(problems.sorted()));
  if (!manifest.isMap()) return fail(Code::kBadInput, "{} is not a map", name);
  CCTL_CHECK(
      checkJobSize("a manifest", textBytesOf(manifest), kLargestJobManifest));  // with its aliases
  return manifest;
}

JobSettings jobSettingsOf(const Inventory& inventory, const ServiceName& application) {
  JobSettings settings{.cluster = inventory.cluster,
                       .files = serviceFilesOf(inventory, application)};
  for (const ServiceName& process : inventory.processesOf(application))
    for (const auto& [name, values] :
         valuesUsedBy(inventory, inventory.services.at(process)).variables)
      settings.variables[name] = sha256Hex(settings.variables[name] + dumpJson(Json(values)));
  return settings;
}

Result<std::string> encodeJobSettings(const JobSettings& settings) {
  std::string text = dumpJson({{"format", kJobSettingsFormat},
                               {"cluster", settings.cluster},
                               {"manifest", writeYaml(settings.files.manifest)},
                               {"templates", settings.files.templates},
                               {"variables", settings.variables},
                               {"commit", commitJson(settings.commit)}});
  CCTL_CHECK(checkJobSize("settings", text.size(), kLargestJobSettings));
  return text;
}

Result<JobSettings> decodeJobSettings(const std::string& text) {
  CCTL_CHECK(checkJobSize("settings", text.size(), kLargestJobSettings));
  CCTL_TRY(const Json json, parseJson(text));
  try {
    if (json.at("format") != kJobSettingsFormat)
      return fail(Code::kRefused,
                  "this master cannot read the job's settings; run 'clusterctl serve --install'");
    JobSettings settings{.cluster = json.at("cluster"),
                         .commit = commitFromJson(json.value("commit", Json()))};
    CCTL_TRY(settings.files.manifest,
             parseSentManifest(json.at("manifest"), "this job's manifest"));
    json.at("templates").get_to(settings.files.templates);
    json.at("variables").get_to(settings.variables);
    return settings;
  } catch (const Json::exception& error) {
    return fail(Code::kBadInput, "the job's settings are invalid: {}", jsonProblem(error));
  }
}

Result<void> checkTakesSettings(const Inventory& inventory, const ServiceName& application) {
  if (inventory.isGenerated(application) || application.str() == kMasterService)
    return fail(Code::kRefused, "a job cannot change the settings of clusterctl's own services");
  if (!inventory.services.at(inventory.processesOf(application).front()).has_release)
    return fail(Code::kRefused,
                "a job cannot change the settings of a service with `release: none`");
  if (inventory.sign_off.required)
    return fail(Code::kRefused,
                "a job cannot change settings under `sign_off`, which signs only releases");
  return {};
}

Result<Inventory> withJobSettings(const Inventory& inventory, const AdmittedSettings& settings) {
  const Inventory before = withPins(inventory, settings.application);
  CCTL_TRY(Inventory merged, withJobKeys(before, settings.application, settings.job.files));
  for (const ServiceName& process : merged.processesOf(settings.application))
    for (const std::string& name : valuesUsedBy(merged, merged.services.at(process)).names)
      if (!settings.grants.contains(process) || !settings.grants.at(process).contains(name))
        return fail(Code::kStalePlan,
                    "this job's settings use `{}`, which {} does not have in the last manifest "
                    "from an operator",
                    printable(name), process);
  CCTL_CHECK(checkNoNewProblem(before, merged));
  return merged;
}

}  // namespace cctl::ops
