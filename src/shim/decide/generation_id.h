// Names one generation of one instance.
#pragma once

#include <string>

#include "protocol/messages.h"

namespace cctl::shim {

// "service/index"
inline std::string instanceName(const protocol::InstanceRef& ref) {
  return fmt::format("{}/{}", ref.service, ref.index);
}

struct GenerationId {
  protocol::InstanceRef ref;
  int generation = 0;

  // Of a spec or an event.
  template <typename T>
  static GenerationId of(const T& value) {
    return {{value.service, value.index}, value.generation};
  }
  // Names its PID slot, its control group and its log pipes, also to a shim of another version.
  std::string name() const { return fmt::format("{}/{}/{}", ref.service, ref.index, generation); }
  auto operator<=>(const GenerationId&) const = default;
};

}  // namespace cctl::shim
