#include "shim/discovery/view_text.h"

#include <algorithm>
#include <nlohmann/json.hpp>

namespace cctl::shim {
namespace {

using protocol::View;
using protocol::ViewKind;

constexpr char kNotice[] = "# Written by clusterctl at each change: what you write here is lost.\n";
// To an upstream without servers nginx refuses to start. Port 9 is nobody's.
constexpr char kNowhere[] = "127.0.0.1:9 down";

// host:port of the endpoints in this state.
std::vector<std::string> targetsIn(EndpointState state, const View& view,
                                   const std::vector<ShownService>& services) {
  std::vector<std::string> targets;
  for (const ShownService& service : services)
    for (const Endpoint& endpoint : service.endpoints)
      if (const uint16_t port = portFor(view, endpoint); port != 0 && endpoint.state == state)
        targets.push_back(hostPort(endpoint.address, port));
  return targets;
}

// https://prometheus.io/docs/prometheus/latest/configuration/configuration/#file_sd_config
std::string prometheusText(const View& view, const std::string& cluster,
                           const std::vector<ShownService>& services) {
  Json groups = Json::array();
  for (const ShownService& service : services) {
    for (const Endpoint& endpoint : service.endpoints) {
      const uint16_t port = portFor(view, endpoint);
      if (port == 0) continue;
      Json labels{{"cluster", cluster},
                  {"service", service.service},
                  {"instance", endpoint.instance.text()},
                  {"host", endpoint.host.str()},
                  {"__meta_clusterctl_version", endpoint.version.str()},
                  {"__meta_clusterctl_state", endpointStateName(endpoint.state)}};
      if (!endpoint.spread.empty()) labels["__meta_clusterctl_spread"] = endpoint.spread;
      for (const auto& [name, value] : view.labels) labels[name] = value;
      groups.push_back(
          {{"targets", Json::array({hostPort(endpoint.address, port)})}, {"labels", labels}});
    }
  }
  return dumpJsonPretty(groups) + "\n";
}

std::string nginxText(const View& view, const std::vector<ShownService>& services) {
  std::vector<std::string> targets = targetsIn(EndpointState::kReady, view, services);
  // While none is, those that were: the first that is back has clients at once, without a reload.
  if (targets.empty()) targets = targetsIn(EndpointState::kUnhealthy, view, services);
  if (targets.empty()) targets.emplace_back(kNowhere);
  std::string text = kNotice + fmt::format("upstream {} {{\n", view.name);
  for (const std::string& target : targets) text += fmt::format("    server {};\n", target);
  return text + "}\n";
}

std::string plainText(const View& view, const std::vector<ShownService>& services) {
  std::vector<std::string> targets = targetsIn(EndpointState::kReady, view, services);
  std::sort(targets.begin(), targets.end());
  std::string text;
  for (const std::string& target : targets) text += target + "\n";
  return text;
}

bool isTarget(std::string_view line) {
  const size_t colon = line.rfind(':');
  const std::string_view port = line.substr(std::min(colon, line.size() - 1) + 1);
  return colon != std::string_view::npos && colon > 0 && !port.empty() &&
         port.find_first_not_of("0123456789") == std::string_view::npos &&
         line.find_first_of(" \t/#;=") == std::string_view::npos;
}

bool isPlainText(std::string_view text) {
  while (!text.empty()) {
    const size_t end = text.find('\n');
    if (end == std::string_view::npos || !isTarget(text.substr(0, end))) return false;
    text.remove_prefix(end + 1);
  }
  return true;
}

bool isPrometheusText(const std::string& text) {
  const auto groups = parseJson(text);
  return groups && groups->is_array() &&
         std::all_of(groups->begin(), groups->end(), [](const Json& group) {
           return group.is_object() && group.contains("labels") &&
                  group["labels"].contains("instance");
         });
}

}  // namespace

std::vector<Endpoint> parseShownEndpoints(const std::string& text) {
  std::vector<Endpoint> endpoints;
  const auto json = parseJson(text);
  if (!json || !json->is_array()) return endpoints;
  for (const Json& one : *json)
    if (auto endpoint = parseEndpoint(one)) endpoints.push_back(std::move(*endpoint));
  return endpoints;
}

bool isViewText(const std::string& text) {
  return text.starts_with(kNotice) || isPlainText(text) || isPrometheusText(text);
}

uint16_t portFor(const View& view, const Endpoint& endpoint) {
  const auto found = endpoint.ports.find(view.port);
  if (found != endpoint.ports.end()) return found->second;
  return endpoint.ports.size() == 1 ? endpoint.ports.begin()->second : uint16_t{0};
}

std::string missingPort(const View& view, const std::vector<ShownService>& services) {
  if (view.services.empty()) return {};
  for (const ShownService& service : services)
    for (const Endpoint& endpoint : service.endpoints)
      if (portFor(view, endpoint) == 0)
        return fmt::format("{} has no port{}, and is not shown", endpoint.instance,
                           view.port.empty() ? " that is the only one" : " " + view.port);
  return {};
}

std::string hostPort(const std::string& address, uint16_t port) {
  const bool v6 = address.find(':') != std::string::npos;
  return fmt::format("{}{}{}:{}", v6 ? "[" : "", address, v6 ? "]" : "", port);
}

std::string viewText(const View& view, const std::string& cluster,
                     const std::vector<ShownService>& services) {
  switch (view.kind) {
    case ViewKind::kPrometheus:
      return prometheusText(view, cluster, services);
    case ViewKind::kNginx:
      return nginxText(view, services);
    case ViewKind::kPlain:
      return plainText(view, services);
    case ViewKind::kHaproxy:
      break;
  }
  return {};
}

}  // namespace cctl::shim
