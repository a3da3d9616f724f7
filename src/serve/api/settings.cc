#include "serve/api/settings.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "serve/api/await_model.h"
#include "serve/api/handlers.h"

namespace cctl::serve {
namespace {

// A key that is in neither list is hidden, so a new one cannot leak.
constexpr std::string_view kKeysWithValues[] = {
    "boot",    "capabilities", "connect",   "data_of",  "depends_on", "failover",
    "limits",  "logs",         "on_change", "place",    "ports",      "release",
    "restart", "schedule",     "shared",    "stateful", "stop",       "tags",
    "timeout", "timezone",     "umask",     "upgrade",  "user"};
constexpr std::string_view kKeysWithNames[] = {"env", "health", "hooks", "vars"};

}  // namespace

Json jsonOfYaml(const Node& node) {
  if (node.isScalar()) {
    if (node.isNull()) return nullptr;
    return node.quoted() ? Json(node.text()) : parseJson(node.text()).value_or(Json(node.text()));
  }
  Json json = node.isMap() ? Json::object() : Json::array();
  for (const Node& item : node.items()) json.push_back(jsonOfYaml(item));
  for (const Node::Member& member : node.members()) json[member.key] = jsonOfYaml(member.value);
  return json;
}

Json settingsJson(const Manifest& manifest) {
  Json json = {{"values", Json::object()}, {"names", Json::object()}, {"hidden", Json::array()}};
  for (const Node::Member& member : manifest.source.members()) {
    if (std::ranges::count(kKeysWithValues, member.key) > 0) {
      json["values"][member.key] = jsonOfYaml(member.value);
    } else if (std::ranges::count(kKeysWithNames, member.key) > 0) {
      for (const Node::Member& inner : member.value.members())
        json["names"][member.key].push_back(inner.key);
    } else if (member.key == "config") {
      for (const ConfigFile& file : manifest.config) json["names"]["config"].push_back(file.path);
    } else if (member.key == "vars_for") {
      std::set<std::string> names;
      for (const SelectedVars& entry : manifest.vars_for)
        for (const auto& [name, value] : entry.vars) names.insert(name);
      json["names"]["vars_for"] = names;
    } else if (member.key != "service") {
      json["hidden"].push_back(member.key);
    }
  }
  return json;
}

Answer getSettings(const Call& call) {
  CCTL_TRY(const ServiceName service, call.knownService(call.captures[0]));
  const auto snapshot =
      awaitModel(call, Deadline::in(kLoadPatience), [&](const ClusterSnapshot& one) {
        return !one.services.contains(service) || one.manifests.contains(service);
      });
  if (!snapshot->services.contains(service))
    return fail(Code::kNotFound, "{} is not deployed", service);
  if (!snapshot->manifests.contains(service))
    return fail(Code::kUnreachable, "this master has not loaded the deployed manifest of {}",
                service);
  Json json = settingsJson(*snapshot->manifests.at(service));
  json["format"] = 1;
  return jsonResponse(json);
}

}  // namespace cctl::serve
