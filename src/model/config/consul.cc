#include "model/config/consul.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/json.h"
#include "model/config/inventory.h"
#include "model/config/json_node.h"

namespace cctl {
namespace {

constexpr int kConsulPort = 8500;
constexpr int kAgentConfigFormat = 1;

// Only a shim that is root can create an account. Any other shim is unprivileged itself.
bool hasRootShims(const Inventory& inventory) {
  return std::ranges::all_of(inventory.consul->hosts, [&](const HostName& name) {
    const SshSettings& ssh = inventory.hosts.at(name).ssh;
    return ssh.become == Become::kSudo || ssh.user == "root";
  });
}

std::set<std::string> namesOfLinksToAgent(const Inventory& inventory) {
  // The usual names work before the next `apply`, too.
  std::set<std::string> names{"consul", kConsulService};
  for (const auto& [service, manifest] : inventory.services)
    for (const ServiceLink& link : manifest.links) {
      if (link.target.str() != kConsulService || !manifest.container) continue;
      names.insert(link.name);
      const auto& aliases = manifest.container->link_aliases;
      if (const auto found = aliases.find(link.name); found != aliases.end())
        names.insert(found->second.begin(), found->second.end());
    }
  return names;
}

}  // namespace

Node consulAgentManifest(const Inventory& inventory, const Location& where) {
  Json manifest{{"service", kConsulService}};
  for (const HostName& host : inventory.consul->hosts)
    manifest["place"]["hosts"].push_back(host.str());
  manifest["run"] = {"bin/clusterctl",  "serve",          "--installed",
                     "{{release_dir}}", "--consul-agent", "{{conf_dir}}/agent.json"};
  manifest["config"].push_back({{"file", kConsulAgentTemplate}, {"path", "agent.json"}});
  // The shim holds the socket, so clients wait during a restart and are not refused.
  manifest["ports"]["http"] = {{"port", kConsulPort}, {"socket", true}, {"local", true}};
  manifest["health"] = {{"ready", {{"notify", true}}},
                        {"live", {{"notify", true}, {"interval", "10s"}, {"failures", 3}}}};
  manifest["restart"] = {{"backoff", "100ms..2s"}, {"limit", "none"}};
  manifest["reload"] = {{"signal", "USR1"}};
  // A stopping agent answers its blocking queries, so draining would only wait.
  manifest["upgrade"] = {{"order", "start-first"}, {"drain", "0s"}};
  if (hasRootShims(inventory)) manifest["user"] = "auto";
  return nodeAt(where, manifest);
}

std::string consulAgentConfigText(const Inventory& inventory) {
  Json config{{"format", kAgentConfigFormat}, {"cluster", inventory.cluster},
              {"names", Json::object()},      {"tags", Json::object()},
              {"labels", Json::object()},     {"link_names", namesOfLinksToAgent(inventory)}};
  for (const auto& [name, target] : inventory.consul->names)
    config["names"][name] = {{"service", target.service.str()}, {"port", target.port}};
  for (const auto& [name, manifest] : inventory.services)
    if (!manifest.tags.empty()) config["tags"][name.str()] = manifest.tags;
  for (const auto& [name, host] : inventory.hosts) config["labels"][name.str()] = host.labels;
  return config.dump(1, ' ', false, Json::error_handler_t::replace) + "\n";
}

Result<ConsulAgentConfig> parseConsulAgentConfig(std::string_view text) {
  CCTL_TRY(const Json json, parseJson(text));
  ConsulAgentConfig config;
  try {
    if (json.at("format") != kAgentConfigFormat)
      return fail(Code::kRefused, "a newer release wrote it; run 'clusterctl deploy {}'",
                  kConsulService);
    json.at("cluster").get_to(config.cluster);
    json.at("tags").get_to(config.tags);
    json.at("labels").get_to(config.labels);
    json.at("link_names").get_to(config.link_names);
    for (const auto& [name, target] : json.at("names").items())
      config.names[name] = {ServiceName(target.at("service").get<std::string>()),
                            target.at("port").get<std::string>()};
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "{}", jsonProblem(error));
  }
  return config;
}

}  // namespace cctl
