#include "model/core/database_scripts.h"

#include "model/core/mariadb_load.h"
#include "model/core/postgres_load.h"

namespace cctl {
namespace {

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
                                 .dump_call = "\nexec pg_dumpall ",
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
                                .dump_call = "\nexec mariadb-dump ",
                                .dump = R"sh(
exec mariadb-dump "$@" --max-allowed-packet=1G --single-transaction --routines --events \
  --add-drop-database --all-databases --flush-privileges)sh",
                                .load = kMariaDbLoad};

constexpr const DatabaseKind* kDatabaseKinds[] = {&kPostgres, &kMariaDb};

}  // namespace

DatabaseScripts DatabaseKind::scripts(std::string_view port_line, bool is_in_image) const {
  const std::string start = std::string(port_line) + (is_in_image ? login_in_image : login);
  return {start + dump, start + load};
}

const DatabaseKind* findDatabaseKind(std::string_view name) {
  for (const DatabaseKind* kind : kDatabaseKinds)
    if (name == kind->name) return kind;
  return nullptr;
}

std::optional<DatabaseScripts> currentScriptsFor(std::string_view dump, bool is_in_image) {
  for (const DatabaseKind* kind : kDatabaseKinds)
    if (dump.contains(kind->dump_call))
      return kind->scripts(dump.substr(0, dump.find('\n')), is_in_image);
  return std::nullopt;
}

}  // namespace cctl
