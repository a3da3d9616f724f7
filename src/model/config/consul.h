// `consul` in cluster.yaml, and the service that is generated from it.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "model/core/consul_service.h"
#include "model/core/names.h"
#include "model/core/node.h"

namespace cctl {

struct Inventory;

// What a name in Consul's API stands for.
struct ConsulTarget {
  ServiceName service{};
  std::string port{};  // empty: its main port
};
using ConsulNames = std::map<std::string, ConsulTarget>;  // by name, in lower case

struct ConsulSettings {
  std::vector<HostName> hosts{};
  ConsulNames names{};
};

// What an agent knows of the inventory. It is the service's only config file.
struct ConsulAgentConfig {
  std::string cluster{};
  ConsulNames names{};
  std::map<std::string, std::vector<std::string>> tags{};              // by service
  std::map<std::string, std::map<std::string, std::string>> labels{};  // of every host
  std::set<std::string> link_names{};  // under which containers reach the agent
};

// The generated entry of Inventory::templates that has this file.
inline constexpr char kConsulAgentTemplate[] = "clusterctl-consul.json";

// The manifest of kConsulService. Problems with it are reported at `where`.
Node consulAgentManifest(const Inventory& inventory, const Location& where);

std::string consulAgentConfigText(const Inventory& inventory);
[[nodiscard]] Result<ConsulAgentConfig> parseConsulAgentConfig(std::string_view text);

}  // namespace cctl
