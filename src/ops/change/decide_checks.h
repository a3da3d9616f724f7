// The table of all checks. A new check is one function and one row in decide_checks.cc, and then
// holds for every command and its dry run. It asks for a fact, and never which command runs. Pure.
#pragma once

#include "ops/change/proposal.h"
#include "ops/change/seen.h"

namespace cctl::ops {

// One service's part of a command.
struct CheckInput {
  const Wanted& command;
  const Seen& cluster;
  const WantedService& wanted;
  const SeenService& seen;
  const ServicePlan& plan;
  const PortsOnHosts& freed_ports;  // by the services before it
  bool has_work;
};

// Runs each check whose facts have been observed.
std::vector<Objection> runChecks(const CheckInput& input);

}  // namespace cctl::ops
