#include "cli/import/former_holders.h"

#include <algorithm>

#include "model/compose/nodes.h"
#include "model/core/text_diff.h"

namespace cctl::cli {
namespace {

using compose::memberOf;

// The copy on a host is named PROJECT_VOLUME, or after its directory.
bool isCopyOfVolume(const std::string& path, const std::string& volume) {
  const std::string name = compose::plainName(compose::baseName(path), 200);
  return path.starts_with("/srv/clusterctl-volumes/") &&
         (name == volume || name.ends_with("_" + volume));
}

Node nodeOfManifest(const std::string& text) {
  Node node;
  Problems ignored;
  std::ignore = parseYaml(text, "", node, ignored);
  return node;
}

void addHolder(const compose::Conversion& conversion, const std::string& service, const Node& old,
               FormerHolders& found) {
  const auto file = conversion.files.find(fmt::format("services/{}.yaml", service));
  const bool has_left = file == conversion.files.end();
  const Node now = has_left ? Node() : nodeOfManifest(file->second);
  const auto add = [&](const std::string& destination, bool passes_whole) {
    const auto [holder, is_new] =
        found.try_emplace(destination, FormerHolder{service, passes_whole});
    if (!is_new) holder->second.passes_whole &= passes_whole;
    if (holder->second.service != service) holder->second.others.insert(service);
  };
  std::set<std::string> lost;
  for (const Node::Member& one : memberOf(old, "volumes").members())
    if (memberOf(now, "volumes").find(one.key) == nullptr) lost.insert(one.key);
  for (const auto& [path, source] : conversion.data.to_host)
    if (std::ranges::any_of(lost, std::bind_front(isCopyOfVolume, path))) add(path, false);
  for (const auto& [other, volumes] : conversion.data.to_volumes) {
    const bool has_same =
        std::ranges::equal(volumes, lost, {}, [](const auto& one) { return one.first; });
    for (const auto& [volume, source] : volumes) {
      const std::string destination = fmt::format("{}/{}", other, volume);
      if (lost.contains(volume)) add(destination, has_left && has_same);
      for (const Node& mount : memberOf(old, "mounts").items())
        if (const std::string path = memberOf(mount, "host").text();
            !conversion.data.to_host.contains(path) && isCopyOfVolume(path, volume))
          add(destination, false);
    }
  }
}

}  // namespace

FormerHolders findFormerHolders(const compose::Conversion& conversion,
                                const ProjectManifests& manifests) {
  FormerHolders all;
  for (const auto* texts : {&manifests.present, &manifests.removed}) {
    FormerHolders found;
    for (const auto& [service, text] : *texts)
      addHolder(conversion, service, nodeOfManifest(text), found);
    all.merge(found);
  }
  return all;
}

}  // namespace cctl::cli
