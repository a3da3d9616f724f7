// What the operator has asked for, by the command lines and their exit codes alone. It also checks
// the rule "exit 0": what a command was asked for holds when it ends.
#pragma once

#include <list>

#include "sim/cluster/cluster.h"
#include "sim/cluster/command_line.h"
#include "sim/ops/process.h"

namespace cctl::opsim {

// The values that variables of a process may have. A failed command leaves several, and a variable
// that is not listed may have any.
using Allowed = std::map<std::string, std::set<std::string>>;
struct Asked {
  Allowed values{};
  std::map<int, Allowed> canaries{};
};

// A command that is running.
struct OpenRequest {
  CommandLine line;
  Checkout checkout;
  std::map<std::string, Asked> asked_before{};  // has all services that it names
  std::map<std::string, ops::Desired> desired_before{};
  std::set<std::string> down{};            // by the leader's verdict
  std::map<std::string, int> next_pids{};  // by host
  bool web_served = false;
  bool overlaps = false;                 // with another command
  bool is_disturbed = false;             // by a fault
  std::optional<std::string> crashed{};  // at its commit: a new instance that had crashed, or ""
};

class Requests {
 public:
  using Handle = std::list<OpenRequest>::iterator;
  explicit Requests(Cluster& cluster);

  Handle begin(const CommandLine& line, const Checkout& checkout);
  void onFault();
  void onCommit(OpenRequest& request) const;
  void end(Handle request, const Outcome& outcome);

  // The variable in which the instance differs from what was asked for, or "".
  std::string findUnasked(const protocol::GenerationSpec& spec) const;
  // The variable in which two instances differ, or "".
  std::string findUnequal(const protocol::GenerationSpec& a,
                          const protocol::GenerationSpec& b) const;

 private:
  void settle(const OpenRequest& request, const Outcome& outcome, const std::string& service);
  void checkDone(const OpenRequest& request, const std::string& service);
  void checkInstance(const OpenRequest& request, const protocol::InstanceRef& ref,
                     const ops::Desired& desired);
  void checkScaling(const OpenRequest& request);
  bool isExcused(const std::string& service, const std::string& variable) const;

  Cluster& cluster_;
  std::map<std::string, Asked> asked_;
  std::list<OpenRequest> open_;
};

}  // namespace cctl::opsim
