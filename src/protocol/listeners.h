// The sockets on which an instance listens (PROTOCOL.md, "listeners").
#pragma once

#include <map>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

struct ListenersRequest {
  std::string service;
  int index = 0;
  std::map<std::string, int> ports{};  // as allocated; they select the generation
};

// A TCP socket, as the program's own network has it.
struct ProgramListener {
  std::string address;
  int port = 0;
};
struct ListenersReply {
  std::vector<ProgramListener> listeners{};
};

CCTL_DECLARE_REQUEST(ListenersRequest);
CCTL_DECLARE_REPLY(ListenersReply);

}  // namespace cctl::protocol
