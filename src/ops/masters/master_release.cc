#include "ops/masters/master_release.h"

#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/file.h"
#include "base/version.h"
#include "model/config/master_service.h"
#include "model/core/host_paths.h"
#include "ops/artifacts/release_source.h"

namespace cctl::ops {

Result<ReleaseSource> makeMasterRelease(const std::string& program, const std::string& directory,
                                        const CancelToken* cancel) {
  CCTL_TRY(const std::string bytes, readFile(program, size_t{2} << 30));
  const ServiceName service(kMasterService);
  const Version version(fmt::format("{}-{:.12}", kVersion, sha256Hex(bytes)));
  const std::string source = paths::join(directory, "source");
  CCTL_CHECK(makeDirs(paths::join(source, "bin")));
  CCTL_CHECK(replaceFile(paths::join(source, kMasterProgram), bytes, 0755, Sync::kNo));
  Inventory own;
  own.releases = paths::join(directory, "store");
  const WallTime now = SystemClock().wall();
  CCTL_CHECK(release::ReleaseStore(own.releases).add(service, version, source, {now, cancel}));
  return loadRelease(own, service, version, now);
}

Result<Spec> masterSpec(const ServeSettings& settings, const std::vector<HostName>& hosts,
                        const Version& version, bool as_root, const std::string& tls_digest) {
  std::vector<std::string> run{
      kMasterProgram, "serve",         "--installed", "{{release_dir}}",
      "--name",       "{{host.name}}", "--listen",    settings.listen.text()};
  if (settings.tls) run.insert(run.end(), {"--installed-tls", tls_digest});
  if (settings.behind_proxy) run.emplace_back("--behind-proxy");
  for (const std::string& name : settings.allowed_hosts)
    run.insert(run.end(), {"--allow-host", name});
  Json manifest{{"service", kMasterService}, {"run", run}};
  for (const HostName& host : hosts) manifest["place"]["hosts"].push_back(host.str());
  manifest["ports"]["api"] = {{"port", settings.listen.port},
                              {"local", settings.listen.isLoopback()}};
  manifest["health"] = {{"ready", {{"notify", true}}},
                        {"live", {{"notify", true}, {"interval", "10s"}, {"failures", 3}}},
                        {"start_timeout", "2m"}};
  manifest["restart"] = {{"policy", "always"}, {"backoff", "100ms..10s"}, {"limit", "none"}};
  // Event streams never end, so draining would only wait.
  manifest["upgrade"] = {{"order", "stop-first"}, {"drain", "0s"}};
  if (as_root) manifest["user"] = "root";
  return parseSpec(dumpJson({{"format", 1},
                             {"manifest", manifest},
                             {"templates", Json::object()},
                             {"version", version.str()}}));
}

}  // namespace cctl::ops
