#include "serve/consul/registration.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/message.h"
#include "model/core/utf8.h"

namespace cctl::serve {
namespace {

constexpr size_t kLongestRegisteredText = 256;

Result<void> readRegistrationKey(const std::string& key, const Json& value, Registration& read) {
  try {
    if (key == "id") value.get_to(read.id);
    if (key == "name") value.get_to(read.name);
    if (key == "address") value.get_to(read.address);
    if (key == "tags") value.get_to(read.tags);
    if (key == "meta") read.has_metadata = !value.empty();
  } catch (const Json::exception&) {
    return fail(Code::kUsage, "the registration's \"{}\" has the wrong type", key);
  }
  if (key != "port") return {};
  if (!value.is_number_unsigned() || value.get<uint64_t>() > UINT16_MAX)
    return fail(Code::kUsage, "the registration's port must be a number up to 65535");
  value.get_to(read.port);
  return {};
}

// The names of the ports that have this number.
std::set<std::string> portsNumbered(const std::vector<LocalInstance>& instances, int number) {
  std::set<std::string> names;
  for (const LocalInstance& instance : instances)
    for (const auto* ports : {&instance.ports, &instance.inside_ports})
      for (const auto& [name, port] : *ports)
        if (port == number) names.insert(name);
  return names;
}

}  // namespace

Result<Registration> parseRegistration(std::string_view body) {
  const Result<Json> json = parseJson(body);
  if (!json || !json->is_object())
    return fail(Code::kUsage, "a registration must be a JSON object");
  Registration read;
  for (const auto& [key, value] : json->items())
    if (!value.is_null()) CCTL_CHECK(readRegistrationKey(http::lowerCase(key), value, read));
  if (read.name.empty()) return fail(Code::kUsage, "the registration has no name");
  if (read.id.empty()) read.id = read.name;
  if (std::max({read.id.size(), read.name.size(), read.address.size()}) > kLongestRegisteredText)
    return fail(Code::kUsage, "an ID, a name or an address has at most {} bytes",
                kLongestRegisteredText);
  return read;
}

Result<std::vector<std::string>> checkRegistration(const Registration& registration,
                                                   const ConsulAgentConfig& config,
                                                   const std::vector<LocalInstance>& instances) {
  const std::string name = printable(registration.name);
  const ConsulTarget target = resolveConsulName(config.names, registration.name);
  const std::string service = printable(target.service.str());
  if (instances.empty())
    return fail(Code::kRefused,
                "cannot register \"{0}\": clusterctl runs no service {1} on this host; give the "
                "program's service that name, or add `{0}: SERVICE` to `consul.names` in "
                "cluster.yaml and run 'clusterctl apply {2}'",
                name, service, kConsulService);
  const std::set<std::string> ports = portsNumbered(instances, registration.port);
  if (registration.port != 0 && ports.empty())
    return fail(Code::kRefused,
                "cannot register \"{}\": {} has no port {} on this host; add it to `ports` in its "
                "manifest, or pass the program one of those ports, such as {{{{port.main}}}}",
                name, service, registration.port);

  std::vector<std::string> remarks;
  const auto is_published = [&](const LocalInstance& one) {
    return ports.contains(consulPortName(target, one.ports));
  };
  if (!ports.empty() && std::ranges::none_of(instances, is_published))
    remarks.push_back(fmt::format(
        "clients of \"{0}\" do not get its port {2}; add `{0}: \"{1}:{2}\"` to `consul.names`",
        name, service, *ports.begin()));
  std::vector<std::string> tags = registration.tags;
  if (const auto published = config.tags.find(service); published != config.tags.end())
    for (const std::string& tag : published->second) std::erase(tags, tag);
  if (!tags.empty())
    remarks.push_back(
        fmt::format("the tags of \"{}\" are not published: {}; add them to `tags` of {}", name,
                    printable(fmt::format("{}", fmt::join(tags, ", "))), service));
  if (registration.has_metadata)
    remarks.push_back(fmt::format("the metadata of \"{}\" is not published", name));
  return remarks;
}

}  // namespace cctl::serve
