// A client of a service, as `clients` and `retire` report it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "model/core/names.h"

namespace cctl::ops {

struct ClientProcess {
  // Where the process runs; empty when no host of the inventory has it (or could be asked).
  HostName host;
  int pid = 0;
  std::string command;           // its name
  std::optional<InstanceId> as;  // when it is an instance of a service itself
};

// The process at the far end of connections to one instance.
struct Client : ClientProcess {
  std::string peer_address;  // "10.0.0.7", as the instance's host sees it
  std::string instance;      // connected to: "web/0"
  std::string port;          // by its name
  HostName server;           // where that instance runs
  bool is_short = false;     // its connections had ended, so its process is not known
};

// A process that watches the service on a host's naming socket, or has lately looked it up there.
struct Watcher : ClientProcess {
  bool only_looked_up = false;
};

// Of "ADDRESS:PORT".
bool isLoopbackEnd(std::string_view end);
std::string addressOfEnd(const std::string& end);

}  // namespace cctl::ops
