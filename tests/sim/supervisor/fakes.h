// The Platform of one supervisor on a Machine.
#pragma once

#include "shim/supervise/platform.h"
#include "sim/supervisor/machine.h"

namespace cctl::shim::sim {

std::unique_ptr<Storage> makeFakeStorage(Machine& machine, EventLoop& loop);
std::unique_ptr<Driver> makeFakeDriver(Machine& machine, EventLoop& loop);

}  // namespace cctl::shim::sim
