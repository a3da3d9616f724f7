// The Driver of a real host. It chooses each generation's ProcessTree, and reads /proc.
#pragma once

#include "shim/host.h"
#include "shim/supervise/platform.h"

namespace cctl::shim {

std::unique_ptr<Driver> makeHostDriver(Host& host, Storage& storage);

}  // namespace cctl::shim
