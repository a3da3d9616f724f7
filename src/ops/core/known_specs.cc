#include "ops/core/known_specs.h"

#include <utility>

namespace cctl::ops {

Result<std::shared_ptr<const KnownSpecs::AllDesired>> KnownSpecs::readAll(
    registry::Registers& registers) {
  std::unique_lock lock(mutex_);
  const std::shared_ptr<const AllDesired> known = decoded_;
  lock.unlock();
  CCTL_TRY(AllDesired all, rereadAllDesired(registers, *known));
  lock.lock();
  return decoded_ = std::make_shared<const AllDesired>(std::move(all));
}

const Manifest* KnownSpecs::find(const std::string& digest) {
  const std::lock_guard lock(mutex_);
  const auto found = manifests_.find(digest);
  return found == manifests_.end() ? nullptr : &found->second;
}

const Manifest* KnownSpecs::keep(const std::string& digest, Manifest manifest) {
  const std::lock_guard lock(mutex_);
  return &manifests_.try_emplace(digest, std::move(manifest)).first->second;
}

}  // namespace cctl::ops
