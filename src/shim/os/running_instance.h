// A generation's running process, for the code that finds its connections and files.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/messages.h"

namespace cctl::shim {

struct RunningInstance {
  protocol::InstanceRef ref;
  std::string version;
  int pid = 0;
  int generation = 0;
  std::map<std::string, int> ports;
  std::vector<std::string> sockets;    // those of the ports that all generations share
  int program_pid = 0;                 // see ProcessTree::programPid()
  std::set<int> own_ports{};           // those that it binds itself, as its network has them
  bool is_checked_by_command = false;  // which connects from the host's network
  // See ProcessTree::processes(). It lists none once the generation is gone.
  std::function<std::vector<int>()> processes{};
};

}  // namespace cctl::shim
