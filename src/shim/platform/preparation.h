// The steps before each start of a generation on a real host.
#pragma once

#include "shim/host.h"
#include "shim/supervise/platform.h"

namespace cctl::shim {

std::unique_ptr<Preparation> makeHostPreparation(Host& host, const protocol::GenerationSpec& spec,
                                                 EventSink sink);

}  // namespace cctl::shim
