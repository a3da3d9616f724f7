// The lists of placed instances in a template's scope: `peers` and `members.NAME`.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/config/manifest.h"
#include "model/render/template.h"

namespace cctl {

// A placed instance, whether or not it runs.
struct PeerInstance {
  int index = 0;
  HostName host{};
  std::string address{};  // the host's published address
};

// All placed instances of one service.
struct MemberList {
  std::vector<PeerInstance> instances{};
  std::map<std::string, uint16_t> fixed_ports{};
};
using MemberLists = std::map<ServiceName, MemberList>;

std::map<std::string, uint16_t> fixedPortsOf(const Manifest& manifest);

// Items of {instance, index, host, address, port.*, first, last, self}, sorted by index. `self` is
// true for `rendered`.
TemplateValue::List memberItems(const ServiceName& service, MemberList members,
                                const InstanceId& rendered);

// The dependencies that one of these texts names as `members.NAME`.
std::vector<ServiceName> namedAsMembers(const Manifest& manifest,
                                        const std::vector<TemplateText>& texts);

}  // namespace cctl
