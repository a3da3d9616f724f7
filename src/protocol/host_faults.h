// What is wrong on a host beside its instances and its disks.
#pragma once

#include <string>
#include <vector>

namespace cctl::protocol {

struct HostFaults {
  std::vector<std::string> outages{};      // what programs on the host lack or lose now
  std::vector<std::string> stale_views{};  // why each cannot be brought up to date
  bool is_new_machine = false;             // its machine ID is not the one that bootstrap has seen
  std::vector<std::string> shortages{};    // the shim has lately refused connections
  bool operator==(const HostFaults&) const = default;
};

}  // namespace cctl::protocol
