#include "model/config/unset_keys.h"

#include "base/split.h"
#include "model/config/manifest.h"

namespace cctl {

bool setsKey(const Manifest& manifest, std::string_view key) {
  const Node* node = &manifest.source;
  for (const std::string_view part : splitAt(key, "."))
    if (node != nullptr) node = node->find(part);
  return node != nullptr;
}

std::vector<std::string> unsetKeysOf(const Manifest& manifest) {
  std::vector<std::string> keys;
  const auto add = [&](const std::string& key) {
    if (!setsKey(manifest, key)) keys.push_back(key);
  };
  for (const ServiceLink& link : manifest.links) add(linkWaitKey(link.name));
  if (manifest.isJob()) return keys;
  if (const auto& live = manifest.health.live;
      live && !std::holds_alternative<NotifyProbe>(live->probe) &&
      !setsKey(manifest, "health.live.interval") && !setsKey(manifest, "health.live.timeout") &&
      !setsKey(manifest, "health.live.failures"))
    keys.emplace_back(kLivenessKey);
  if (manifest.stateful) add(kStartTimeoutKey);
  if (manifest.restart.policy != RestartPolicy::kNever) add(kRestartLimitKey);
  return keys;
}

}  // namespace cctl
