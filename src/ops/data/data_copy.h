// Copies the data directory of a stopped instance from one host to another, through this process.
#pragma once

#include "model/place/placement.h"
#include "ops/effects/effects.h"
#include "protocol/data_copy.h"

namespace cctl::ops {

// How long a copy may be silent. A shim sends a heartbeat every 10 s.
constexpr Millis kCopySilence{120'000};

// Asks a host about an instance's data. In a dry run, a host without a suitable shim counts as
// having none.
[[nodiscard]] Result<protocol::DataInfo> inspectData(Operation& operation, const HostName& name,
                                                     const protocol::DataInfoRequest& request);

// Puts a staged copy in place. Returns the new path of the previous data, if there was any.
[[nodiscard]] Result<std::string> installData(const Effects& effects, HostConnection& host,
                                              const InstanceId& id,
                                              const protocol::DataSummary& copy,
                                              const std::string& volume = {});

// Copies an instance's data to its new host, and blocks until it is in place. The target verifies
// the copy and sets its own data aside. The source is only read, and need not have a data
// directory.
[[nodiscard]] Result<void> copyData(const Effects& effects, const Move& move,
                                    const std::string& user);

}  // namespace cctl::ops
