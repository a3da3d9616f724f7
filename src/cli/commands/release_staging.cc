#include "cli/commands/release_staging.h"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/commands/cluster_releases.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "ops/artifacts/release_commands.h"
#include "ops/artifacts/release_source.h"

namespace cctl::cli {
namespace {

using RunOnRelease = Result<int> (*)(Context&, const ServiceName&, const Version&);

std::function<Run(CLI::App&)> defineOnRelease(RunOnRelease run) {
  return [run](CLI::App& app) -> Run {
    auto words = std::make_shared<std::pair<std::string, std::string>>();
    app.add_option("SERVICE", words->first)->required();
    app.add_option("VERSION", words->second)->required();
    return [words, run](Context& context) -> Result<int> {
      CCTL_TRY(const ServiceName service, asUsage(parseServiceName(words->first)));
      CCTL_TRY(const Version version, asUsage(parseVersion(words->second)));
      return run(context, service, version);
    };
  };
}

const char* encodingName(ops::Encoding encoding) {
  if (encoding == ops::Encoding::kRaw) return "raw";
  return encoding == ops::Encoding::kPatch ? "patch" : "compressed";
}

Result<int> runReleasePush(Context& context, const ServiceName& service, const Version& version) {
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(const std::vector<HostName> hosts, context.limitedHosts());
  context.foundAnew();
  CCTL_TRY(const ops::ReleaseSource release, obtainRelease(context, service, version));
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const auto results, ops::pushAhead(*operation, release, hosts, dry_run));

  Json list = Json::array();
  std::string text;
  ops::HostErrors errors;
  size_t installed = 0;
  for (const auto& [host, result] : results) {
    if (!result) {
      errors.emplace(host, result.error());
      list.push_back({{"host", host.str()}, {"error", result.error().message}});
      text += about(host.str(), result.error().message) + "\n";
      continue;
    }
    if (result->installed) ++installed;
    list.push_back({{"host", host.str()},
                    {"installed", result->installed},
                    {"sent", result->sent},
                    {"resumed", result->resumed},
                    {"passed", result->passed},
                    {"encoding", encodingName(result->encoding)}});
  }
  text += fmt::format("{} {}: {} on {}, already on {}", service, version,
                      dry_run ? "would be installed" : "installed", counted(installed, "host"),
                      results.size() - installed - errors.size());
  if (!errors.empty()) text += fmt::format(", failed on {}", errors.size());
  context.printEither({{"format", 1},
                       {"dry_run", dry_run},
                       {"service", service.str()},
                       {"version", version.str()},
                       {"digest", release.info.digest},
                       {"hosts", list}},
                      text + "\n");
  return errorsExitCode(errors);
}

Result<int> pushProcesses(Context& context, const ServiceName& service, const Version& version) {
  return forEachProcess(context, service.str(), [&](const std::string& process) {
    return runReleasePush(context, ServiceName(process), version);
  });
}

Result<int> runReleaseRemove(Context& context, const ServiceName& service, const Version& version) {
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_CHECK(ops::removeUndeployed(*operation, service, version, dry_run));
  context.printEither(
      {{"format", 1}, {"dry_run", dry_run}, {"service", service.str()}, {"version", version.str()}},
      fmt::format("{} {}: {} from the local store\n", service, version,
                  dry_run ? "would be removed" : "removed"));
  return 0;
}

}  // namespace

std::vector<Command> releaseStagingCommands() {
  return {{"push",
           "Copy a release to hosts without starting it",
           "",
           defineOnRelease(pushProcesses),
           {}},
          {"rm",
           "Remove a version that was never deployed",
           "",
           defineOnRelease(runReleaseRemove),
           {}}};
}

}  // namespace cctl::cli
