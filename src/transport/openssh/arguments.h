// Command lines for the installed OpenSSH client.
#pragma once

#include <string>
#include <vector>

#include "transport/ssh_config.h"
#include "transport/target.h"

namespace cctl::ssh {

struct MasterSettings {
  std::string control_path;
  // ssh reads this known_hosts file first and adds new keys only there. clusterctl then records
  // them in the user's file in the same way for both engines.
  std::string new_keys_file;
  StrictChecking strict = StrictChecking::kRefuseNew;
  std::vector<std::string> unlocked_keys;  // tried before the configured ones
  bool tunnelled = false;                  // standard input and output are the connection
  bool awaits_approval = false;            // the server may be silent for kApprovalTime
};

// An ssh that logs in to `host` and then serves its control socket, without running a command.
std::vector<std::string> masterArguments(const SshTarget& target, const ResolvedHost& host,
                                         const MasterSettings& settings);

// An ssh that exits 0 if the user has a live ControlMaster for `jump`.
std::vector<std::string> checkMasterArguments(const SshTarget& jump, const ResolvedHost& resolved);

// An ssh that connects its standard input and output to `destination` through that ControlMaster.
std::vector<std::string> forwardArguments(const SshTarget& jump, const ResolvedHost& resolved,
                                          const ResolvedHost& destination);

}  // namespace cctl::ssh
