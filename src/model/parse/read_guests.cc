#include "model/parse/read_guests.h"

#include <algorithm>

#include "model/config/unset_keys.h"
#include "model/parse/merge.h"
#include "model/place/placement.h"

namespace cctl {
namespace {

void checkOwnerOfGuest(const Inventory& inventory, const Manifest& guest, const Manifest& owner,
                       Problems& problems) {
  const auto refuse = [&](const std::string& why, const std::string& hint) {
    problems.add(guest.source.find("data_of")->where(),
                 fmt::format("data_of: {} {}", owner.service, why), hint);
  };
  if (owner.isGuest())
    return refuse("has no data of its own", "name the stateful service that owns the files");
  if (!owner.stateful) return refuse("is not stateful", "give it `stateful: true`");
  if (instanceCount(inventory, owner) > 1)
    return refuse("has several instances, each with its own files",
                  "give it one; a service with `data_of` may have several");
  if (owner.container && !guest.container && !guest.has_default_user && guest.user != "root")
    refuse("has an image, so only containers and root can reach its volumes",
           "run this service from an image");
  const std::vector<HostName> hosts = eligibleHosts(inventory, owner);
  if (!guest.place.hosts.empty() &&
      std::ranges::find_first_of(hosts, guest.place.hosts) == hosts.end())
    refuse("runs on none of the hosts in `place`",
           "remove `place`: this service runs wherever its data is");
}

// Only the owner's volumes are backed up and restored.
void checkVolumesOfGuest(const Manifest& guest, const Manifest& owner, Problems& problems) {
  if (!guest.container) return;
  if (guest.container->volumes.empty() && guest.container->mounts.empty())
    return problems.add(guest.source.find("data_of")->where(),
                        "data_of: a container sees only its `volumes`",
                        fmt::format("add `volumes` with the names that {} uses", owner.service));
  for (const auto& [name, inside] : guest.container->volumes)
    if (owner.container && !owner.container->volumes.contains(name))
      problems.add(guest.source.find("volumes")->where(),
                   fmt::format("volumes: {} has no volume \"{}\"", owner.service, name),
                   "add it there too, or name one of its volumes");
}

}  // namespace

void readDataOf(MapReader& map, Manifest& manifest) {
  const Node* node = map.find("data_of");
  if (node == nullptr) return;
  manifest.data_of =
      readParsed(*node, "data_of", parseServiceName, map.problems()).value_or(ServiceName());
  manifest.place.count = 1;
  manifest.place.where = node->where();
}

void checkKeysOfGuest(const Manifest& manifest, Problems& problems) {
  if (!manifest.isGuest()) return;
  if (manifest.stateful)
    problems.add(manifest.source.find("stateful")->where(),
                 "stateful: a service with `data_of` has no files of its own",
                 fmt::format("remove it; {} keeps the files", manifest.data_of));
  if (manifest.failover)
    problems.add(manifest.source.find("failover")->where(),
                 "failover: a service with `data_of` stays with its data", "remove it");
}

void passUsersToGuests(Inventory& inventory) {
  for (auto& [name, guest] : inventory.services) {
    const Manifest* owner = inventory.findService(guest.data_of);
    if (owner == nullptr || !setsKey(*owner, "user") || setsKey(guest, "user")) continue;
    // A name means one account on the host, and another in an image.
    if (guest.container.has_value() != owner->container.has_value() && owner->user != kAutoUser)
      continue;
    const Node& user = *owner->source.find("user");
    guest.user = owner->user;
    guest.has_default_user = false;
    guest.source =
        mergeManifest(guest.source, Node(user.where(), Node::Map{{"user", user.where(), user}}));
  }
}

void checkGuests(const Inventory& inventory, Problems& problems) {
  std::vector<std::string> owners;
  for (const auto& [name, manifest] : inventory.services)
    if (manifest.stateful) owners.push_back(name.str());
  for (const auto& [name, guest] : inventory.services) {
    if (!guest.isGuest()) continue;
    const Location& where = guest.source.find("data_of")->where();
    if (const Manifest* owner = inventory.findService(guest.data_of)) {
      checkOwnerOfGuest(inventory, guest, *owner, problems);
      checkVolumesOfGuest(guest, *owner, problems);
    } else if (inventory.applications.contains(guest.data_of)) {
      problems.add(where, fmt::format("data_of: {} has several processes", guest.data_of),
                   fmt::format("name the one that owns the files, such as {}",
                               inventory.processesOf(guest.data_of).front()));
    } else {
      problems.add(where, fmt::format("data_of: there is no service \"{}\"", guest.data_of),
                   spellingHint(guest.data_of.str(), owners, "name a stateful service"));
    }
  }
}

}  // namespace cctl
