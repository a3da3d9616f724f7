#include "serve/master/deployed_manifests.h"

#include "ops/artifacts/specs.h"

namespace cctl::serve {

Result<std::shared_ptr<const Manifest>> DeployedManifests::load(const ServiceName& service,
                                                                const ops::Desired& desired) {
  std::unique_lock lock(mutex_);
  if (const auto known = entries_.find(service);
      known != entries_.end() && known->second.digest == desired.spec_digest)
    return known->second.manifest;
  lock.unlock();
  MasterOperation operation(context_, nullptr, "clusterctl serve");
  CCTL_TRY(
      std::optional<Spec> spec,
      ops::fetchSpecIfEdited(*operation, service, Version(desired.version), desired.spec_digest));
  auto manifest = std::make_shared<const Manifest>(
      spec ? spec->manifest : *operation->inventory().findService(service));
  lock.lock();
  entries_[service] = {desired.spec_digest, manifest};
  all_.reset();
  return manifest;
}

std::shared_ptr<const ServiceMap> DeployedManifests::all() {
  std::shared_ptr<const ServiceMap> manifests = loaded();
  for (const auto snapshot = context_.model.snapshot();
       const auto& [name, service] : snapshot->services)
    if (!service->desired.spec_digest.empty() && !manifests->contains(name)) return nullptr;
  return manifests;
}

std::shared_ptr<const ServiceMap> DeployedManifests::loaded() {
  const auto snapshot = context_.model.snapshot();
  const auto is_outdated = [&](const auto& one) {
    const auto service = snapshot->services.find(one.first);
    return service == snapshot->services.end() ||
           service->second->desired.spec_digest != one.second.digest;
  };
  const std::lock_guard lock(mutex_);
  if (std::erase_if(entries_, is_outdated) != 0) all_.reset();
  if (all_) return all_;
  ServiceMap services;
  for (const auto& [name, entry] : entries_) services.emplace(name, *entry.manifest);
  return all_ = std::make_shared<const ServiceMap>(std::move(services));
}

}  // namespace cctl::serve
