// Decides what a token may do. The server asks here, once, before it calls any handler.
#pragma once

#include "model/config/inventory.h"
#include "serve/api/authenticator.h"

namespace cctl::serve {

enum class Access {
  kOpen,
  kLoginCode,  // the handler checks the credential
  kAnyToken,   // the answer says nothing about services or hosts
  kRead,
  kOperate,
  kUpload,
  kClosed,  // to every token
};

// What a request asks for.
struct Demand {
  Access access = Access::kOperate;
  // All services and applications that it reads or changes. Empty: it is not limited to any.
  std::vector<std::string> services{};
};

struct CommandReach;
// Of a command line that a client has sent, and of a request to services/SERVICE/ACTION.
Demand demandOfCommand(const CommandReach& reach);
Demand demandOfAction(const std::string& service, const std::string& action);

// Pure. Why the request is refused, or nullopt.
std::optional<std::string> refusalOfDemand(const Principal& principal, const Demand& demand,
                                           const Inventory& inventory);

}  // namespace cctl::serve
