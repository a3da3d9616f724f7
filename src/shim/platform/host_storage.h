// The Storage of a real host: the files below ROOT, and the memory that the anchor holds.
#pragma once

#include "shim/host.h"
#include "shim/supervise/platform.h"

namespace cctl::shim {

std::unique_ptr<Storage> makeHostStorage(Host& host);

}  // namespace cctl::shim
