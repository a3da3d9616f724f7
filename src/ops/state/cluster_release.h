// The release that a cluster runs. Only a client of that release changes it.
//
// The record rises last in an upgrade. It is stored among the `desired/` registers with a format
// that they never had, because 0.11.0 and older read those before a change, and refuse a newer one.
#pragma once

#include <atomic>
#include <string>

#include "base/clock.h"
#include "registry/register.h"

namespace cctl::ops {

inline constexpr char kClusterReleaseKey[] = "desired/clusterctl-release";

struct ClusterRelease {
  std::string release{};  // empty: 0.11.0 or older, or the cluster is new
  WallTime since{};       // when the cluster first got the record
};
[[nodiscard]] Result<ClusterRelease> readClusterRelease(registry::Registers& registers);
// kRefused if the cluster runs a newer release than this one.
[[nodiscard]] Result<void> checkNotNewer(const ClusterRelease& cluster);
// Whether the cluster has services, and an older release than this one.
[[nodiscard]] Result<bool> needsUpgrade(registry::Registers& registers);
[[nodiscard]] Result<void> raiseClusterRelease(registry::Registers& registers, WallTime now);

// The registers of a client. It reads any cluster, and refuses (kRefused) to write to one of
// another release. The first write to a new cluster records this release. Thread-safe.
class ReleaseGate final : public registry::Registers {
 public:
  // `behind` must outlive it. An upgrade may also write to an older cluster.
  ReleaseGate(registry::Registers& behind, bool is_upgrade)
      : behind_(behind), is_upgrade_(is_upgrade) {}

  [[nodiscard]] Result<protocol::RegisterValue> read(const std::string& key) override {
    return behind_.read(key);
  }
  [[nodiscard]] Result<protocol::RegisterWriteReply> write(const std::string& key,
                                                           uint64_t expected,
                                                           JsonText value) override;
  [[nodiscard]] Result<std::vector<std::string>> list(const std::string& prefix) override {
    return behind_.list(prefix);
  }
  // It reads the record along, so that the first write needs no round trip for it.
  [[nodiscard]] Result<registry::RegisterValues> readAll(const registry::ReadSet& wanted) override;
  size_t concurrency() const override { return behind_.concurrency(); }

 private:
  [[nodiscard]] Result<void> checkMayWrite();

  registry::Registers& behind_;
  const bool is_upgrade_;
  std::atomic<bool> may_write_ = false;
};

}  // namespace cctl::ops
