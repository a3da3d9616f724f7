// Copies the data directory of a stopped instance from one host to another, through this process.
#pragma once

#include "model/place/placement.h"
#include "ops/effects/effects.h"
#include "protocol/data_copy.h"

namespace cctl::ops {

// A shim sends a heartbeat every 10 s.
constexpr Millis kCopySilence{120'000};

// A slow disk pauses the whole connection, which must not delay the renewal of the lock.
[[nodiscard]] Result<std::unique_ptr<HostConnection>> copyConnection(Operation& operation,
                                                                     const HostName& name);

// In a dry run, a host may have no shim yet, or one that cannot tell. It then counts as empty.
[[nodiscard]] Result<protocol::DataInfo> inspectData(Operation& operation, const HostName& name,
                                                     const protocol::DataInfoRequest& request);

// Puts a staged copy in place. Returns the new path of the previous data, if there was any.
[[nodiscard]] Result<std::string> installData(const Effects& effects, HostConnection& host,
                                              const InstanceId& id,
                                              const protocol::DataSummary& copy,
                                              const std::string& volume = {});

// The target verifies the copy and sets its own data aside. The source is only read. It is no error
// if the source has no data directory. Blocks until the copy is in place.
[[nodiscard]] Result<void> copyData(const Effects& effects, const Move& move,
                                    const std::string& user);

}  // namespace cctl::ops
