// The master and the token that the environment names, and what that master knows of the token.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/context.h"

namespace cctl::cli {

bool isServerSet();

struct ServerLogin {
  std::vector<std::string> urls{};  // of CLUSTERCTL_SERVER
  std::string token{};              // of CLUSTERCTL_TOKEN
};
[[nodiscard]] Result<ServerLogin> loginOfEnvironment();

struct TokenSession {
  std::string cluster{};
  std::set<std::string> services{};  // empty without a limit, and from a master before 0.7.0
  bool settings = false;
  std::string name{};
  std::string team{};
};
// A command that runs through a master keeps the first answer.
[[nodiscard]] Result<TokenSession> tokenSession(Context& context);

}  // namespace cctl::cli
