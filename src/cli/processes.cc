#include "cli/processes.h"

#include <nlohmann/json.hpp>

#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "ops/core/operation.h"
#include "ops/state/records.h"

namespace cctl::cli {
namespace {

// As it was before its manifest got `processes`.
bool isDeployedAsOneService(Context& context, const ServiceName& application) {
  const auto desired = context.operation().and_then([&](ops::Operation* operation) {
    operation->fleet.begin(operation->inventory().registry_hosts, ops::Need::kShim);
    return ops::readDesired(operation->registers, application);
  });
  return desired && !desired->placement.empty();
}

}  // namespace

Result<int> forEachProcess(Context& context, const std::string& name, const RunForService& run) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  const auto application = inventory->applications.find(ServiceName(name));
  if (application == inventory->applications.end()) return run(name);
  return forEachProcess(context, application->first, application->second.processes, run);
}

Result<int> forEachProcess(Context& context, const ServiceName& application,
                           const std::vector<ServiceName>& processes, const RunForService& run) {
  Json results = Json::array();
  Result<int> whole = fail(Code::kNotFound, "{} has no process", application);
  context.collectResults([&](const Json& result) { results.push_back(result); });
  for (const ServiceName& process : processes) {
    const Result<int> code = run(process.str());
    const bool is_skipped = !code && code.error().code == Code::kNotFound;
    if (!whole || (!is_skipped && (!code || *whole == kExitOk))) whole = code;
    if (!code && !is_skipped) break;
  }
  context.collectResults({});
  if (whole && !results.empty())
    context.printJson(
        {{"format", 1}, {"service", application.str()}, {"processes", results}, {"exit", *whole}});
  return whole;
}

Result<Target> targetNamed(Context& context, const std::string& text) {
  CCTL_TRY(Target target, asUsage(parseTarget(text)));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (!inventory->applications.contains(target.service)) return target;
  if (target.index && isDeployedAsOneService(context, target.service)) return target;
  target.processes = inventory->processesOf(target.service);
  if (!target.index) return target;
  return fail(Code::kUsage, "{} has several processes; name an instance of one, such as {}/{}",
              target.service, target.processes.front(), *target.index);
}

}  // namespace cctl::cli
