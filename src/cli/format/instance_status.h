// One instance as `status` and the HTTP API show it.
#pragma once

#include <optional>
#include <string>

#include "base/json.h"
#include "ops/state/records.h"
#include "protocol/instances.h"

namespace cctl::cli {

// What the registry has about the instance's service. Null: nothing, or it cannot be read.
struct ServiceRecords {
  const ops::Desired* desired = nullptr;
  const ServiceEndpoints* endpoints = nullptr;
};

// The NOTE column: who stopped it, whether it is an orphan, its last exit, a job's runs, limits
// that the host cannot apply, and the service's own status text.
std::string instanceNote(const protocol::InstanceStatus& status, const HostName& host,
                         const ServiceRecords& records);

// Nullopt for a job, and if the registry cannot be read.
std::optional<bool> isServing(const protocol::InstanceStatus& status, const HostName& host,
                              const ServiceRecords& records);

// The shim's report without the keys that no command prints.
Json publicStatusJson(const protocol::InstanceStatus& status);

Json instanceStatusJson(const protocol::InstanceStatus& status, const HostName& host,
                        const std::string& address, const ServiceRecords& records);

std::string firstLine(const std::string& text);

}  // namespace cctl::cli
