// Decides where a command runs if CLUSTERCTL_SERVER is set: here, on a master, or not at all.
#pragma once

#include <set>

#include "cli/app.h"

namespace cctl::cli {

bool worksWithToken(const std::vector<std::string>& words);
bool isServerSet();
[[nodiscard]] Result<int> runWithServer(Context& context, const ParsedLine& line);

// What the master of CLUSTERCTL_SERVER knows of CLUSTERCTL_TOKEN.
struct TokenSession {
  std::string cluster{};
  std::set<std::string> services{};  // empty without a limit, and from a master before 0.7.0
  bool settings = false;
};
[[nodiscard]] Result<TokenSession> askTokenSession(Context& context);

}  // namespace cctl::cli
