// The sweep in which a replica is lost during a command that goes through the replicas.
#pragma once

#include "sim/ops/scenarios.h"

namespace cctl::opsim {

// `svc` with a repeated readiness check and the default watch. `port` is "auto", or a number, with
// which the old process stops first. `upgrade` are further keys, each followed by a comma.
void putReplicated(World& world, const std::string& place, const std::string& port,
                   const std::string& upgrade = "");
// The program of each instance on the host crashes, and cannot start again before World::heal().
void breakDisk(World& world, FakeHost& host);
// The host can write nothing, and says so when it is asked.
void fillDisk(FakeHost& host);
// The processes on the host have failed their readiness check three times, and go on failing it.
void failChecks(World& world, FakeHost& host);
Command allowingDegraded(Command command);

std::vector<Scenario> servingScenarios();
std::vector<Fault> servingFaults();

}  // namespace cctl::opsim
