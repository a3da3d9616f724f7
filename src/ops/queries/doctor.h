// What is wrong with hosts: looked at, then judged. The judging is pure; its words are the command
// line's.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/build.h"
#include "ops/core/operation.h"
#include "ops/doctor/trouble.h"
#include "ops/state/registry_care.h"
#include "protocol/containers.h"
#include "protocol/diagnostics.h"
#include "protocol/instances.h"

namespace cctl::ops {

// What a look at one host showed.
struct HostExam {
  HostName host;
  std::optional<Error> error;  // the host, or its shim, cannot be used; nothing below is set
  protocol::HelloReply hello;
  std::optional<protocol::DoctorReply> reply;  // nullopt: its shim knows no such request yet
  std::vector<protocol::InstanceStatus> instances;
  std::set<std::string> users;  // of those that manifests name, the ones that it has
  Millis clock_ahead{0};        // its clock against ours
  Millis clock_doubt{0};        // half the round trip: no better known than this
  bool lacks_proxy = false;     // it is an ingress host without HAProxy
  std::string outdated_proxy;   // the version of its HAProxy, if that is too old
  protocol::ContainerTrialReply containers{};
  std::map<std::string, protocol::DiskRoom> room{};  // of the nearly full disks, by path
  std::vector<std::string> closed_ports{};           // see checkFromOutside()
  std::map<std::string, std::string> proxy_flaws{};  // with their cures
  uint64_t memory_total = 0;
  int cpus = 0;
};

// Blocks until every host has been looked at or has failed. Changes nothing anywhere.
std::vector<HostExam> examineHosts(HostPool& fleet, const std::vector<HostName>& hosts,
                                   const CancelToken* cancel);

// A nearly full disk is no longer only a warning once this share is used.
constexpr uint64_t kFullPercent = 97;
// A clock that is certainly more than this off.
constexpr Millis kClockWarn{1'000}, kClockBad{5'000};

// In the order of the enumeration. `build` is clusterctl's own.
std::vector<Finding> findTroubles(const Inventory& inventory, const HostExam& exam,
                                  const Build& build);
// What is wrong with the registry as a whole, and with those of its members that are among `hosts`
// beyond what a look at the host shows.
std::vector<Finding> findRegistryTroubles(const Inventory& inventory,
                                          const Result<RegistryReport>& registry,
                                          const std::vector<HostName>& hosts);

std::vector<Finding> findMissingBackups(const Inventory& inventory);

}  // namespace cctl::ops
