#include "ops/state/cluster_release.h"

#include <climits>

#include "base/build.h"
#include "ops/state/record_codec.h"

namespace cctl::ops {

CCTL_DESCRIBE(ClusterRelease) { v("release", m.release), v("since", m.since); }

namespace {

constexpr int kClusterReleaseFormat = 3;

// Any format will do: a client must learn from it that it is too old.
Result<ClusterRelease> decodeClusterRelease(const protocol::RegisterValue& stored) {
  CCTL_TRY(auto cluster, readRecord<ClusterRelease>(stored.value, kClusterReleaseKey, INT_MAX));
  if (stored.value.isNull() || !cluster.release.empty()) return cluster;
  return fail(Code::kCorrupt, "{}: the release is missing", kClusterReleaseKey);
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
    return writeRecord(ClusterRelease{std::string(thisBuild().version),
                                      cluster.release.empty() ? now : cluster.since},
                       kClusterReleaseFormat);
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
