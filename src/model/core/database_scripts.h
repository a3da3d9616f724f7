// The scripts behind `backup.database`. The command line puts its own into each new generation, for
// shims before 0.10.0. Later shims run theirs instead, so a better script needs no rollout.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cctl {

// For `sh -ec`. The first line of each sets the server's port, or is empty.
struct DatabaseScripts {
  std::string dump;
  std::string load;
};

struct DatabaseKind {
  const char* name;
  const char* port_variable;
  const char* login_in_image;
  const char* login;      // without an image
  const char* dump_call;  // a part of `dump` that every release has
  const char* dump;
  const char* load;

  DatabaseScripts scripts(std::string_view port_line, bool is_in_image) const;
};

// Null unless the name is "postgres" or "mariadb".
const DatabaseKind* findDatabaseKind(std::string_view name);

// This build's scripts for the server that `dump`, a built-in script of any release, connects to.
// Nullopt for a kind of server that this build does not know.
std::optional<DatabaseScripts> currentScriptsFor(std::string_view dump, bool is_in_image);

}  // namespace cctl
