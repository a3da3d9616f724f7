#include "model/render/member_lists.h"

#include <algorithm>

#include "model/render/member_uses.h"

namespace cctl {

std::map<std::string, uint16_t> fixedPortsOf(const Manifest& manifest) {
  std::map<std::string, uint16_t> fixed;
  for (const Port& port : manifest.ports)
    if (port.fixed) fixed[port.name] = *port.fixed;
  return fixed;
}

TemplateValue::List memberItems(const ServiceName& service, MemberList members,
                                const InstanceId& rendered) {
  std::ranges::sort(members.instances, {}, &PeerInstance::index);
  TemplateValue::Object ports;
  for (const auto& [name, number] : members.fixed_ports) ports[name] = std::to_string(number);
  TemplateValue::List items;
  for (const PeerInstance& one : members.instances) {
    const InstanceId id{service, one.index};
    items.push_back(TemplateValue::Object{{"instance", id.text()},
                                          {"index", std::to_string(one.index)},
                                          {"host", one.host.str()},
                                          {"address", one.address},
                                          {"port", ports},
                                          {"first", items.empty()},
                                          {"last", items.size() + 1 == members.instances.size()},
                                          {"self", id == rendered}});
  }
  return items;
}

std::vector<ServiceName> namedAsMembers(const Manifest& manifest,
                                        const std::vector<TemplateText>& texts) {
  const std::set<std::string> named = membersNamedIn(texts, "members");
  std::vector<ServiceName> services = manifest.depends_on;
  std::erase_if(services, [&](const ServiceName& one) { return !named.contains(one.str()); });
  return services;
}

}  // namespace cctl
