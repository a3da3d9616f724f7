#include "ops/masters/master_release.h"

#include <nlohmann/json.hpp>

#include "base/json.h"
#include "model/config/master_service.h"

namespace cctl::ops {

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
