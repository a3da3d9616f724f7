#include "ops/state/fenced_registers.h"

#include <array>
#include <string_view>

namespace cctl::ops {
namespace {

// The service whose lock covers a key; empty when none does.
std::string guardedService(std::string_view key) {
  for (const std::string_view prefix : {"desired/", "endpoints/"})
    if (key.substr(0, prefix.size()) == prefix) return std::string(key.substr(prefix.size()));
  return "";
}

}  // namespace

Result<protocol::RegisterWriteReply> FencedRegisters::write(const std::string& key,
                                                            uint64_t expected, JsonText value) {
  std::unique_lock lock(mutex_);
  const auto guard = leases_.find(guardedService(key));
  Lease* lease = guard == leases_.end() ? nullptr : guard->second;
  lock.unlock();
  if (lease != nullptr && !lease->mayWrite()) return fail(lease->lost());
  return behind_.write(key, expected, std::move(value));
}

void FencedRegisters::guard(Lease& lease) {
  const std::lock_guard lock(mutex_);
  leases_[lease.service()] = &lease;
}

void FencedRegisters::release(const Lease& lease) {
  const std::lock_guard lock(mutex_);
  const auto found = leases_.find(lease.service());
  if (found != leases_.end() && found->second == &lease) leases_.erase(found);
}

Lease* FencedRegisters::leaseOn(const ServiceName& service) {
  if (live_ != nullptr) return live_->leaseOn(service);
  const std::lock_guard lock(mutex_);
  const auto found = leases_.find(service.str());
  return found == leases_.end() ? nullptr : found->second;
}

}  // namespace cctl::ops
