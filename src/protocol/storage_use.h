// The storage that a manifest or a generation's spec asks for.
#pragma once

#include "protocol/data_copy.h"

namespace cctl::protocol {

inline StorageUse storageUseOf(const std::optional<ContainerSettings>& container, bool stateful) {
  if (!container) return {stateful};
  return {stateful, container->volumes, container->mounts};
}

}  // namespace cctl::protocol
