#include "cli/remote/job_checkout.h"

#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "ops/checkout/checkout.h"
#include "ops/checkout/job_settings.h"
#include "serve/api/authenticator.h"

namespace cctl::cli {

std::string describeJobCheckout(const Inventory& inventory, const ServiceName& name,
                                const std::optional<ops::GitCommit>& source,
                                const ops::ProcfileUse& procfile) {
  Json json{{"source", ops::sourceJson(source)},
            {"procfile", procfile.lines},
            {"unused", procfile.unused},
            {"in_manifest", procfile.in_manifest}};
  if (inventory.hasService(name)) {
    json["manifest"] = manifestDigest(inventory, name);
    json["variables"] = ops::variablesDigest(inventory, name);
  }
  return json.dump(-1, ' ', true, Json::error_handler_t::replace);  // ASCII, for a header
}

Result<void> adoptJobCheckout(const serve::CommandCall& call, ops::DeployRequest& request) {
  const Json json = parseJson(call.checkout).value_or(Json());
  if (json.contains("source")) request.source_commit = ops::commitFromJson(json.at("source"));
  if (json.contains("manifest") && json.at("manifest").is_string())
    request.job.manifest = json.at("manifest");
  if (json.contains("variables") && json.at("variables").is_string())
    request.job.variables = json.at("variables");
  try {
    request.procfile.lines = json.at("procfile").get<ops::ProcfileDigests>();
    request.procfile.unused = json.at("unused").get<std::vector<std::string>>();
    request.procfile.in_manifest = json.value("in_manifest", std::vector<std::string>());
  } catch (const Json::exception&) {
    request.procfile = {};  // an older client
  }
  request.job.may_send_settings = call.reader && call.reader->limits.settings;
  request.job.allows_privileged = call.reader && call.reader->limits.allow_privileged;
  if (call.settings.empty()) return {};
  CCTL_TRY(ops::JobSettings settings, ops::decodeJobSettings(call.settings));
  request.job.settings = std::make_shared<const ops::JobSettings>(std::move(settings));
  return {};
}

}  // namespace cctl::cli
