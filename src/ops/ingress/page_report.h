// What a deploy says about the answer to one of its URLs. Pure.
#pragma once

#include "ops/fleet/event.h"
#include "protocol/visit.h"

namespace cctl::ops {

struct VisitedPage {
  std::string service;
  std::string url;
  protocol::PageAnswer answer{};
  bool is_stopped = false;         // by an operator
  std::vector<std::string> log{};  // the last lines of the instance that has answered
};

// A warning if visitors cannot use the page, and otherwise a step.
OpEvent reportOfPage(const VisitedPage& page);

}  // namespace cctl::ops
