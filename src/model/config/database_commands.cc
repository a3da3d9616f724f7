#include "model/config/database_commands.h"

#include "model/core/utf8.h"

namespace cctl {
namespace {

// On the host's network, the default port may be another server's, which a load would overwrite.
Result<std::string> portLineOf(const DatabaseKind& kind, const Manifest& manifest) {
  const bool is_written = manifest.env.contains(kind.port_variable);
  if (manifest.ports.size() == 1 && !(is_written && manifest.hasPrivateNetwork()))
    return fmt::format("export {}={{{{port.{}}}}}", kind.port_variable, manifest.ports[0].name);
  if (is_written || manifest.hasPrivateNetwork()) return "";
  return fail(
      Code::kBadInput,
      "it is not clear which port is the server's; put {}: \"{{{{port.NAME}}}}\" into `env`",
      kind.port_variable);
}

}  // namespace

Result<DatabaseScripts> scriptsOfDatabase(std::string_view database, const Manifest& manifest) {
  if (const DatabaseKind* kind = findDatabaseKind(database)) {
    CCTL_TRY(const std::string port_line, portLineOf(*kind, manifest));
    return kind->scripts(port_line, manifest.container.has_value());
  }
  return fail(Code::kBadInput,
              "\"{}\" is neither postgres nor mariadb; SQLite needs only `live: true`, and another "
              "server needs `dump` and `load`",
              printable(database));
}

}  // namespace cctl
