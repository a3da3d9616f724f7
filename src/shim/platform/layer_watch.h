// Knows which instances write a database outside their volumes, for their status.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "protocol/disks.h"
#include "shim/host.h"
#include "shim/os/workers.h"

namespace cctl::shim {

// What a scan has found in the layers. The keys are "SERVICE/INDEX SPEC".
struct LayerReport {
  std::map<std::string, protocol::LayerDatabases> databases{};
};

class LayerWatch {
 public:
  // `host` must outlive it.
  explicit LayerWatch(Host& host);
  LayerWatch(const LayerWatch&) = delete;
  LayerWatch& operator=(const LayerWatch&) = delete;
  ~LayerWatch();

  // Starts a scan if one is due. Large layers are scanned less often.
  void poll();

 private:
  void adopt(LayerReport report);

  Host& host_;
  LayerReport report_;
  SteadyTime due_{};
  std::optional<Worker> worker_;
};

}  // namespace cctl::shim
