// Describes a lifecycle in the terms of the protocol.
#pragma once

#include "shim/decide/lifecycle.h"

namespace cctl::shim {

protocol::InstanceState reportedState(const Lifecycle& state, const GenerationRecord& record);
// Without usage figures, and without what concerns the instance as a whole.
protocol::InstanceStatus statusOf(const Lifecycle& state, const Situation& situation);
// For the request in Lifecycle::start_request.
protocol::StartReply startReplyOf(const Lifecycle& state, const GenerationRecord& record,
                                  const std::vector<std::string>& secrets, SteadyTime now);

}  // namespace cctl::shim
