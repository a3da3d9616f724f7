// A replica set is a service with `primary`, and its instances are its members.
#pragma once

#include <span>
#include <string>

#include "model/core/endpoint.h"

namespace cctl {

// In place of an index: the replica set as a whole.
inline constexpr int kWholeReplicaSet = -1;

// Empty unless the endpoints are those of a replica set. While the key is rolled out, only some
// have it.
inline std::string primaryProbeOf(std::span<const Endpoint> endpoints) {
  for (const Endpoint& one : endpoints)
    if (!one.primary_probe.empty()) return one.primary_probe;
  return "";
}

// The halves of "api:/primary".
inline std::string portOfProbe(const std::string& probe) {
  return probe.substr(0, probe.find(':'));
}
inline std::string pathOfProbe(const std::string& probe) {
  return probe.substr(probe.find(':') + 1);
}

}  // namespace cctl
