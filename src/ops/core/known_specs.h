// What an operation has learned of the deployed services, and need not decode or fetch again.
//
// This cache cannot be wrong: a revision names one value of a register, and a digest names one
// spec. So it saves work but no read, and never expires. Compare recent_reads.h.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "model/config/manifest.h"
#include "ops/state/records.h"

namespace cctl::ops {

// Thread-safe.
class KnownSpecs {
 public:
  using AllDesired = std::map<ServiceName, Desired>;
  // readAllDesired(), which decodes only what has changed since the last call.
  [[nodiscard]] Result<std::shared_ptr<const AllDesired>> readAll(registry::Registers& registers);

  // Null if the spec with this digest is not known yet. The manifest lives as long as the cache.
  const Manifest* find(const std::string& digest);
  const Manifest* keep(const std::string& digest, Manifest manifest);

 private:
  std::mutex mutex_;  // guards what follows
  std::shared_ptr<const AllDesired> decoded_ = std::make_shared<const AllDesired>();
  std::map<std::string, Manifest> manifests_;
};

}  // namespace cctl::ops
