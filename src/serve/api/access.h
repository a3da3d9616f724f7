// Decides what a token may do. The server asks here, once, before it calls any handler.
#pragma once

#include "model/commands/command_row.h"
#include "model/config/inventory.h"
#include "serve/api/authenticator.h"
#include "serve/api/parameters.h"

namespace cctl::serve {

enum class Access {
  kOpen,
  kLoginCode,  // the handler checks the credential
  kAnyToken,   // the answer says nothing about services or hosts
  kRead,
  kOperate,
  kInterrupt,  // an operation
  kUpload,
  kClosed,  // to every token
};

// What a request asks for.
struct Demand {
  Access access = Access::kOperate;
  // All services and applications that it reads or changes. Empty: it is not limited to any.
  std::vector<std::string> services{};
  // The command of a change. Without one, only an `operate` token for all services may make it.
  const CommandRow* row = nullptr;
  std::vector<std::string> options{};  // the keys of that command's options
  bool has_settings = false;           // it brings a CI job's own manifest
  std::string started_by{};            // the token of the operation that it is about
};

struct CommandReach;
// Of a command line that a client has sent.
Demand demandOfCommand(const CommandReach& reach);
// Of an action of the API, such as "restart" or "alerts silence". `service` may be empty.
Demand demandOfAction(const std::string& service, const std::string& action,
                      const Parameters& parameters = {});

// Whether a token that may run the command may also give it this option.
bool mayUseOption(const Principal& principal, const CommandRow& row, std::string_view key);

// Pure. Whether the token may read about this service. False for "" if it is limited to services.
bool mayReadService(const Principal& principal, const std::string& service,
                    const Inventory& inventory);

// Pure. Why the request is refused, or nullopt.
std::optional<std::string> refusalOfDemand(const Principal& principal, const Demand& demand,
                                           const Inventory& inventory);

}  // namespace cctl::serve
