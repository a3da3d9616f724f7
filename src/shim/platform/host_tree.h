// The ProcessTree of a service that runs directly on the host, in a session of its own.
#pragma once

#include "shim/host.h"
#include "shim/supervise/platform.h"

namespace cctl::shim {

// The main process comes first.
uint64_t residentBytesOf(const std::vector<int>& pids);
void addUsageOf(const std::vector<int>& pids, protocol::InstanceStatus& status);

// `host` and `spec` must outlive the result.
std::unique_ptr<ProcessTree> makeHostTree(Host& host, const protocol::GenerationSpec& spec,
                                          std::shared_ptr<LogFile> log, EventSink sink);

}  // namespace cctl::shim
