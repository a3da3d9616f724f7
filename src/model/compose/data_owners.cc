#include "model/compose/data_owners.h"

#include <algorithm>

#include "model/compose/read_project.h"

namespace cctl::compose {
namespace {

using SharingGroup = std::set<std::string>;

struct OwnerChoice {
  Services& services;
  const Machine& machine;
  const EarlierImport& earlier;

  // The sources of its mounts that would be volumes. An anonymous one has an empty source.
  std::multiset<std::string> volumesOf(const Service& service) const {
    std::multiset<std::string> sources;
    for (const auto& [inside, mount] : service.mounts)
      if (canBeVolume(services, mount, machine)) sources.insert(mount.source);
    if (!unmountedVolumesOf(service).empty()) sources.insert("");
    if (service.is_task) sources.erase("");
    return sources;
  }

  void addWithSharers(const std::string& name, SharingGroup& group) const {
    if (!group.insert(name).second) return;
    for (const std::string& source : volumesOf(services.at(name)))
      for (const auto& [other, service] : services)
        if (!source.empty() && volumesOf(service).contains(source)) addWithSharers(other, group);
  }

  bool hadText(const std::string& name, const std::string& text) const {
    const auto found = earlier.manifests.find(services.at(name).cluster_name);
    return found != earlier.manifests.end() && found->second.contains(text);
  }

  // A guest starts after its owner, has no volume of its own, and keeps its user.
  bool canHost(const Service& owner, const Service& guest) const {
    const std::multiset<std::string> own = volumesOf(owner), used = volumesOf(guest);
    const auto is_offered = [&](const std::string& source) {
      return !source.empty() && own.count(source) == 1 && used.count(source) == 1;
    };
    return std::ranges::all_of(used, is_offered) && !dependsOn(services, owner.name, guest.name) &&
           (owner.settings.find("user") == nullptr || guest.settings.find("user") != nullptr ||
            guest.image_config);
  }

  bool canOwn(const std::string& name, const SharingGroup& group) const {
    const Service& owner = services.at(name);
    const auto only_reads = [&](const auto& one) {
      return one.second.read_only && canBeVolume(services, one.second, machine);
    };
    return owner.replicas == 1 && !owner.is_task && !hadText(name, "\ndata_of:") &&
           std::ranges::none_of(owner.mounts, only_reads) &&
           std::ranges::all_of(group, [&](const std::string& other) {
             return other == name ||
                    (canHost(owner, services.at(other)) && !hadText(other, "\nstateful: true"));
           });
  }

  // The server is the natural owner, so one with published ports comes first.
  std::string ownerOf(const SharingGroup& group) const {
    const auto any_had = [&](const std::string& text) {
      return std::ranges::any_of(group, [&](const auto& name) { return hadText(name, text); });
    };
    if (group.size() < 2 || (any_had(earlier.host_dir) && !any_had("\ndata_of:"))) return "";
    for (const bool has_ports : {true, false})
      for (const std::string& name : group)
        if (services.at(name).ports.empty() != has_ports && canOwn(name, group)) return name;
    return "";
  }
};

}  // namespace

void chooseDataOwners(Services& services, const Machine& machine, const EarlierImport& earlier) {
  Services ordered = services;  // with each guest after its owner, so that no choice makes a cycle
  const OwnerChoice choice{ordered, machine, earlier};
  std::set<std::string> decided;
  for (const auto& [name, service] : services) {
    if (decided.contains(name)) continue;
    SharingGroup group;
    choice.addWithSharers(name, group);
    const std::string owner = choice.ownerOf(group);
    for (const std::string& member : group) {
      services.at(member).data_owner = owner;
      if (isGuest(services.at(member))) ordered.at(member).depends_on[owner];
    }
    decided.merge(group);
  }
}

}  // namespace cctl::compose
