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

// The service whose lock holder usually writes the key; empty if there is none.
std::string ownerOfKey(std::string_view key) {
  for (const std::string_view prefix : {"commits/", "hooks/", "secrets/"})
    if (key.starts_with(prefix)) return std::string(key.substr(prefix.size()));
  return guardedService(key);
}

}  // namespace

Result<protocol::RegisterValue> FencedRegisters::read(const std::string& key) {
  CCTL_TRY(protocol::RegisterValue value, behind_.read(key));
  noteSeen(key, value);
  return value;
}

Result<registry::RegisterValues> FencedRegisters::readAll(const registry::ReadSet& wanted) {
  CCTL_TRY(registry::RegisterValues values, behind_.readAll(wanted));
  for (const auto& [key, value] : values) noteSeen(key, value);
  return values;
}

void FencedRegisters::noteSeen(const std::string& key, const protocol::RegisterValue& value) {
  const std::lock_guard lock(mutex_);
  if (leases_.contains(ownerOfKey(key))) seen_[key] = value;
}

std::optional<protocol::RegisterValue> FencedRegisters::lastSeen(const std::string& key) {
  const std::lock_guard lock(mutex_);
  const auto found = seen_.find(key);
  return found == seen_.end() ? std::nullopt : std::optional(found->second);
}

Result<protocol::RegisterWriteReply> FencedRegisters::write(const std::string& key,
                                                            uint64_t expected, JsonText value) {
  std::unique_lock lock(mutex_);
  const auto guard = leases_.find(guardedService(key));
  Lease* lease = guard == leases_.end() ? nullptr : guard->second;
  lock.unlock();
  if (lease != nullptr && !lease->mayWrite()) return fail(lease->lost());
  CCTL_TRY(protocol::RegisterWriteReply reply, behind_.write(key, expected, std::move(value)));
  noteSeen(key, reply.current);
  return reply;
}

void FencedRegisters::guard(Lease& lease) {
  const std::lock_guard lock(mutex_);
  leases_[lease.service()] = &lease;
}

void FencedRegisters::release(const Lease& lease) {
  const std::lock_guard lock(mutex_);
  const auto found = leases_.find(lease.service());
  if (found != leases_.end() && found->second == &lease) leases_.erase(found);
  std::erase_if(seen_, [&](const auto& one) { return ownerOfKey(one.first) == lease.service(); });
}

Lease* FencedRegisters::leaseOn(const ServiceName& service) {
  if (live_ != nullptr) return live_->leaseOn(service);
  const std::lock_guard lock(mutex_);
  const auto found = leases_.find(service.str());
  return found == leases_.end() ? nullptr : found->second;
}

}  // namespace cctl::ops
