// The registers as operations write them: nothing about a service by one who lost its lock.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "ops/state/lock.h"
#include "registry/register.h"

namespace cctl::ops {

// Passes everything through, but `desired/S` and `endpoints/S` are refused (kLocked) while this
// process has a lease on S that is not held any more. The moment between this check and the write
// is closed by whoever takes a lock over: it raises the revision of both (ops/change.h).
// Thread-safe.
class FencedRegisters final : public registry::Registers {
 public:
  // Must outlive this.
  explicit FencedRegisters(registry::Registers& behind) : behind_(behind) {}
  // For a snapshot of `live`, which has the leases.
  FencedRegisters(registry::Registers& snapshot, FencedRegisters& live)
      : behind_(snapshot), live_(&live) {}

  [[nodiscard]] Result<protocol::RegisterValue> read(const std::string& key) override;
  [[nodiscard]] Result<protocol::RegisterWriteReply> write(const std::string& key,
                                                           uint64_t expected,
                                                           JsonText value) override;
  [[nodiscard]] Result<std::vector<std::string>> list(const std::string& prefix) override {
    return behind_.list(prefix);
  }
  [[nodiscard]] Result<registry::RegisterValues> readAll(const registry::ReadSet& wanted) override;
  // Only of a locked service's registers, which few others write, and only since its lock.
  std::optional<protocol::RegisterValue> lastSeen(const std::string& key) override;
  size_t concurrency() const override { return behind_.concurrency(); }

  // Until release(), which must come before the lease ends.
  void guard(Lease& lease);
  void release(const Lease& lease);
  // The lease that this process has on the service; null: none.
  Lease* leaseOn(const ServiceName& service);

 private:
  void noteSeen(const std::string& key, const protocol::RegisterValue& value);

  registry::Registers& behind_;
  FencedRegisters* live_ = nullptr;
  std::mutex mutex_;
  std::map<std::string, Lease*> leases_;  // by service; guarded by mutex_
  registry::RegisterValues seen_;         // guarded by mutex_
};

}  // namespace cctl::ops
