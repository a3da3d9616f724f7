#include "shim/control/old_clients.h"

#include "base/build.h"
#include "base/split.h"

namespace cctl::shim {
namespace {

constexpr std::string_view kFeaturesOfOldClients =
    "aliases,assets,backup,backup.database,backup.omit,backup.verify,capabilities,check,"
    "client-traces,compressed-copy,connect,connect to a local port,connect.local_port,"
    "connect.wait_if_stopped,consul,crash-reports,data-copy,data_of,drain,handover,"
    "health.grpc,health.ready.interval,hooks.pre_start,image,ingress,init: auto,job-run,"
    "layer-files,listeners,log-files,log-search,names-patch,network: nat,"
    "ports.all_addresses,ports.udp,primary,probe-endpoint,recheck,records,release.none,"
    "reload,restart.limit,restart.memory,run,run-input,run-inside,schedule,"
    "schedule.deploy,secrets,setuid,shared,stateful,stateful with start-first,stop.target,"
    "storage,stored-secrets,tmp_dir,user: auto,visit,watch,workdir";

}  // namespace

std::vector<std::string> featuresForClient(const std::string& client, bool chose_ipv4) {
  std::vector<std::string> features;
  if (Build{"0.11.0"} < Build{client}) return features;
  for (const std::string_view name : splitAt(kFeaturesOfOldClients, ","))
    features.emplace_back(name);
  if (chose_ipv4) features.emplace_back("chose-ipv4");
  return features;
}

}  // namespace cctl::shim
