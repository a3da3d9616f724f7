#include "model/config/database_commands.h"

#include "model/config/mariadb_load.h"
#include "model/config/postgres_load.h"
#include "model/core/utf8.h"

namespace cctl {
namespace {

struct DatabaseKind {
  const char* name;
  const char* port_variable;
  const char* login_in_image;
  const char* login;  // without an image
  const char* dump;
  const char* load;
};

// As process 1 of a container, the server restarts if it inherits a child that a signal has ended.
// So a dump whose reader has gone must end by a write error, and not by SIGPIPE.
constexpr DatabaseKind kPostgres{.name = "postgres",
                                 .port_variable = "PGPORT",
                                 .login_in_image = R"sh(
[ -z "$POSTGRES_USER_FILE" ] || POSTGRES_USER=$(cat "$POSTGRES_USER_FILE")
[ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
: "${POSTGRES_USER:=postgres}"
export PGUSER="${PGUSER:-$POSTGRES_USER}" PGPASSWORD="${PGPASSWORD:-$POSTGRES_PASSWORD}")sh",
                                 .login = "",
                                 .dump = R"sh(
trap '' PIPE
exec pg_dumpall --clean --if-exists)sh",
                                 .load = kPostgresLoad};

// An image may have no root@127.0.0.1. TCP remains for a server whose socket is elsewhere.
constexpr DatabaseKind kMariaDb{.name = "mariadb",
                                .port_variable = "MYSQL_TCP_PORT",
                                .login_in_image = R"sh(
file=${MARIADB_ROOT_PASSWORD_FILE:-$MYSQL_ROOT_PASSWORD_FILE}
[ -z "$file" ] || MARIADB_ROOT_PASSWORD=$(cat "$file")
: "${MARIADB_ROOT_PASSWORD:=$MYSQL_ROOT_PASSWORD}"
export MYSQL_PWD="${MYSQL_PWD:-$MARIADB_ROOT_PASSWORD}"
set -- --protocol=socket -hlocalhost -uroot
mariadb "$@" -e 'DO 0' </dev/null 2>/dev/null || set -- -h127.0.0.1 -P"${MYSQL_TCP_PORT:-3306}" -uroot)sh",
                                .login = R"sh(
set -- -h127.0.0.1 -P"${MYSQL_TCP_PORT:-3306}" -uroot)sh",
                                .dump = R"sh(
exec mariadb-dump "$@" --max-allowed-packet=1G --single-transaction --routines --events \
  --add-drop-database --all-databases --flush-privileges)sh",
                                .load = kMariaDbLoad};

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
  for (const DatabaseKind& kind : {kPostgres, kMariaDb}) {
    if (database != kind.name) continue;
    CCTL_TRY(std::string login, portLineOf(kind, manifest));
    login += manifest.container ? kind.login_in_image : kind.login;
    return DatabaseScripts{login + kind.dump, login + kind.load};
  }
  return fail(Code::kBadInput,
              "\"{}\" is neither postgres nor mariadb; SQLite needs only `live: true`, and another "
              "server needs `dump` and `load`",
              printable(database));
}

}  // namespace cctl
