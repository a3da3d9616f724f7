#include "ops/state/cluster_release.h"

#include <nlohmann/json.hpp>

#include "base/build.h"

namespace cctl::ops {
namespace {

constexpr int kClusterReleaseFormat = 3;

Result<ClusterRelease> decodeClusterRelease(const protocol::RegisterValue& stored) {
  if (stored.value.isNull()) return ClusterRelease();
  CCTL_TRY(const Json json, parseJson(stored.value.text));
  const auto text_of = [&](const char* key) {
    return json.contains(key) && json[key].is_string() ? json[key].get<std::string>() : "";
  };
  const Result<WallTime> since = parseTime(text_of("since"));
  if (text_of("release").empty() || !since)
    return fail(Code::kCorrupt, "{}: the release or its time is missing", kClusterReleaseKey);
  return ClusterRelease{text_of("release"), *since};
}

}  // namespace

Result<ClusterRelease> readClusterRelease(registry::Registers& registers) {
  return registers.read(kClusterReleaseKey).and_then(decodeClusterRelease);
}

Result<void> checkNotNewer(const ClusterRelease& cluster) {
  if (!isOlderRelease(thisBuild().version, cluster.release)) return {};
  return fail(Code::kRefused, "{}", upgradeClientText(thisBuild().version, cluster.release));
}

Result<bool> needsUpgrade(registry::Registers& registers) {
  CCTL_TRY(const ClusterRelease cluster, readClusterRelease(registers));
  CCTL_CHECK(checkNotNewer(cluster));
  if (!cluster.release.empty()) return isOlderRelease(cluster.release, thisBuild().version);
  CCTL_TRY(const std::vector<std::string> keys, registers.list("desired/"));
  // Another client may have founded the cluster meanwhile.
  return !keys.empty() && std::ranges::count(keys, kClusterReleaseKey) == 0;
}

Result<void> raiseClusterRelease(registry::Registers& registers, WallTime now) {
  const auto raise = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(const ClusterRelease cluster, decodeClusterRelease(stored));
    CCTL_CHECK(checkNotNewer(cluster));
    return JsonText{
        dumpJson({{"format", kClusterReleaseFormat},
                  {"release", thisBuild().version},
                  {"since", formatTime(cluster.release.empty() ? now : cluster.since)}})};
  };
  return registry::update(registers, kClusterReleaseKey, raise).transform([](const auto&) {});
}

Result<void> ReleaseGate::checkMayWrite() {
  CCTL_TRY(const ClusterRelease cluster, readClusterRelease(behind_));
  if (cluster.release == thisBuild().version) return {};
  CCTL_TRY(const bool is_older, needsUpgrade(behind_));
  if (!is_older) return raiseClusterRelease(behind_, WallTime());
  if (is_upgrade_) return {};
  return fail(Code::kRefused, "nothing was changed: {}",
              upgradeClusterText("this cluster",
                                 cluster.release.empty() ? "0.11.0 or older" : cluster.release));
}

Result<protocol::RegisterWriteReply> ReleaseGate::write(const std::string& key, uint64_t expected,
                                                        JsonText value) {
  if (!may_write_) CCTL_CHECK(checkMayWrite());
  may_write_ = true;
  return behind_.write(key, expected, std::move(value));
}

Result<registry::RegisterValues> ReleaseGate::readAll(const registry::ReadSet& wanted) {
  if (may_write_) return behind_.readAll(wanted);
  registry::ReadSet more = wanted;
  more.keys.insert(kClusterReleaseKey);
  CCTL_TRY(registry::RegisterValues values, behind_.readAll(more));
  const auto cluster = decodeClusterRelease(values[kClusterReleaseKey]);
  if (cluster && cluster->release == thisBuild().version) may_write_ = true;
  if (!wanted.keys.contains(kClusterReleaseKey) &&
      (!wanted.prefixes.contains("desired/") || values[kClusterReleaseKey].value.isNull()))
    values.erase(kClusterReleaseKey);
  return values;
}

}  // namespace cctl::ops
