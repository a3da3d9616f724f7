// The manifests as they were deployed. An edit of the inventory counts only after its deploy.
#pragma once

#include "serve/master/master_context.h"

namespace cctl::serve {

// Thread-safe.
class DeployedManifests {
 public:
  explicit DeployedManifests(const MasterContext& context) : context_(context) {}

  // May fetch the spec from a host. `desired` must have a spec.
  [[nodiscard]] Result<std::shared_ptr<const Manifest>> load(const ServiceName& service,
                                                             const ops::Desired& desired);
  // Those of the services that have a spec, as far as they are loaded.
  std::shared_ptr<const ServiceMap> loaded();
  // For Operation::deployed. Null while the manifest of some service is not loaded.
  std::shared_ptr<const ServiceMap> all();

 private:
  struct Entry {
    std::string digest;
    std::shared_ptr<const Manifest> manifest;
  };

  const MasterContext& context_;
  std::mutex mutex_;
  std::map<ServiceName, Entry> entries_;
  std::shared_ptr<const ServiceMap> all_;
};

}  // namespace cctl::serve
