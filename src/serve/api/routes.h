// The table of all routes.
#pragma once

#include <span>
#include <string_view>

#include "serve/api/handlers.h"

namespace cctl::serve {

// Where a request names the services that its handler keeps to. A token that is limited to
// services is refused unless these are its own.
enum class Scope {
  kCluster,    // nowhere
  kPath,       // the first wildcard
  kAction,     // the same; the second one is the action, which also decides the access
  kSilence,    // the service of the silence; the wildcard is the action
  kFilter,     // the parameter `service`
  kOperation,  // the operation at the first wildcard
  kCommand,    // the command line in the body, which also decides the access
};

struct Route {
  std::string_view method;
  std::string_view pattern;  // "*" matches one segment
  Access access;
  Answer (*handler)(const Call&);
  // The accepted parameters, separated by spaces. "*": the handler checks them.
  std::string_view parameters = "";
  bool contacts_hosts = false;
  Scope scope = Scope::kCluster;

  bool streamsBody() const { return access == Access::kUpload || scope == Scope::kCommand; }
};

std::span<const Route> allRoutes();

// `call` has its principal, captures and the parameters of its query.
[[nodiscard]] Result<Demand> demandOf(const Route& route, Call& call);

// The segments at the wildcards, or nullopt if the path does not match.
std::optional<std::vector<std::string>> matchPath(std::string_view pattern,
                                                  const std::vector<std::string>& path);

}  // namespace cctl::serve
