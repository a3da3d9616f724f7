// Requests that push endpoints to a host and read them back.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/messages.h"

namespace cctl::protocol {

// The shim binds the agent's socket to loopback, and its naming socket has `local` and `primary`.

struct NamedService {
  std::string service;
  uint64_t revision = 0;
  JsonText endpoints;  // a list, as in registry.json
};
struct NamesPushRequest {
  std::vector<NamedService> services;  // applied where the revision rises
};
struct NamesReply {
  uint64_t generation = 0;
  std::vector<NamedService> services;
};
struct NamesRequest {      // → NamesReply
  std::string service{};   // empty: all
  bool revisions = false;  // without the endpoints: of thousands of services they are too much
  bool intact =
      false;  // only revisions that were pushed to this shim and whose files are untouched
};

}  // namespace cctl::protocol
