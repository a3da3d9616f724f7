// The script that loads the output of `mariadb-dump --all-databases` after a first start. "$@" has
// the options of the login.
//
// - A row can take twice its size in a dump, so the largest packets are allowed. The server is
//   restarted after the load, which resets that.
// - The dump's table locks are left out, because they do not cover a table's sequences.
// - The first start's accounts keep today's passwords and global privileges.
// - An error can quote a statement or a value. So only its first line is shown, and only up to the
//   first quotation mark, unless that kind of error quotes nothing but names.
//
// With the dump of another service (kLoadOfOtherService), the first start's accounts also keep
// their rights on databases. If the dump has one application database and lacks this server's, its
// content and its grants move there. MariaDB cannot rename a database, so that takes a second load.
// The grants are copied before it, because a view is checked with the rights of its definer. The
// other service's accounts then lose their passwords. Statements that name the old database are not
// rewritten, so the script reports their objects.
#pragma once

namespace cctl {

inline constexpr char kMariaDbLoad[] = R"sh(
export LC_ALL=C
set -- "$@" --max-allowed-packet=1G
nl='
'
has() { case "$nl$1$nl" in *"$nl$2$nl"*) ;; *) return 1 ;; esac; }
of_application() { sed -E '/^(mysql|sys|information_schema|performance_schema|#mysql50#.*)$/d'; }
literal() { printf "convert(x'%s' using utf8mb4)" "$(printf %s "$1" | od -An -v -tx1 | tr -d ' \n')"; }
identifier() { printf '`%s`' "$(printf %s "$1" | sed 's/`/``/g')"; }
load() {
  said=$({ sed '/^LOCK TABLES `.*` WRITE;$/d' || printf '\nDELIMITER ;\nsed has failed;\n'; } |
    mariadb "$@" --loose-skip-print-query-on-error -Nr 2>&1) && printf '%s\n' "$said" && return
  printf '%s\n' "$said" | sed -nE "/^ERROR/{
    /^ERROR (1044|1045|1049|1100|1115|1146|1273|1286|1449|200[0-9]) /!s/['\"].*/.../;p;q;}" >&2
  return 1
}
query() { mariadb "$@" --default-character-set=utf8mb4 -Nr </dev/null; }
objects_naming_loaded() {
  for kind in trigger function procedure event; do
    case $kind in
      trigger | event) from="${kind}s" prefix=$kind only=true ;;
      *) from=routines prefix=routine only="routine_type = '$kind'" ;;
    esac
    query "$@" -e "SELECT CONCAT('SHOW CREATE $kind \`', REPLACE(${prefix}_name, '\`', '\`\`'), '\`;')
      FROM information_schema.$from WHERE $only AND BINARY ${prefix}_schema = $(literal "$loaded")" |
      mariadb "$@" --default-character-set=utf8mb4 -N --database="$loaded" |
      while IFS="$(printf '\t')" read -r name text; do
        case $text in *[!A-Za-z0-9_@.]"$loaded".* | *\\[nt]"$loaded".* | *[\`\"]"$loaded"[\`\"].*)
          printf '%s %s, ' "$kind" "$name" ;;
        esac
      done
  done
}
query "$@" -e 'SET GLOBAL max_allowed_packet = 1073741824'
kept=global_priv
[ "$0" != refresh ] || kept='global_priv db'
accounts=$(mariadb-dump "$@" --replace --no-create-info mysql $kept </dev/null)
with_accounts() { cat; printf 'USE mysql;\n%s\nFLUSH PRIVILEGES;\n' "$accounts"; }
if [ "$0" != refresh ]; then
  with_accounts | load "$@" >/dev/null
  exit
fi
account="HEX(CONCAT(user, '@', host))"
own_accounts=$(query "$@" -e "SELECT GROUP_CONCAT(QUOTE($account)) FROM mysql.global_priv")
own=$(query "$@" -e 'SHOW DATABASES')
own=$(printf '%s\n' "$own" | of_application)
target=${MARIADB_DATABASE:-$MYSQL_DATABASE}
target=${target:-$own}
has "$own" "$target" || own=$own$nl$target
loaded=$(sed '/^USE `.*`;$/a\
SELECT CONCAT(0x3E, DATABASE());' | with_accounts | load "$@")
loaded=$(printf '%s\n' "$loaded" | sed -n 's/^>//p' | of_application | sort -u)
case $loaded$target in *"$nl"*) target= ;; esac
if [ -n "$loaded" ] && [ -n "$target" ] && [ "$loaded" != "$target" ]; then
  old=$(identifier "$loaded") new=$(identifier "$target")
  collation=$(query "$@" -e "SELECT default_collation_name FROM information_schema.schemata
    WHERE BINARY schema_name = $(literal "$loaded")")
  naming=$(objects_naming_loaded "$@")
  grant_tables='db tables_priv columns_priv procs_priv'
  of_old="BINARY REPLACE(db, x'5c', '') = $(literal "$loaded")"
  {
    printf 'SET NAMES utf8mb4; DROP DATABASE IF EXISTS %s; CREATE DATABASE %s COLLATE %s;\nUSE %s;\n' \
      "$new" "$new" "$collation" "$new"
    for table in $grant_tables; do
      printf '%s\n' "CREATE TEMPORARY TABLE copied SELECT * FROM mysql.$table WHERE $of_old;
        UPDATE copied SET db = $(literal "$target");
        INSERT IGNORE INTO mysql.$table SELECT * FROM copied; DROP TEMPORARY TABLE copied;"
    done
    printf 'FLUSH PRIVILEGES;\n'
    {
      mariadb-dump "$@" --single-transaction --routines --events -- "$loaded" </dev/null ||
        printf '\nDELIMITER ;\nthe dump has failed;\n'
    } | sed -E '/^  `/s/(nextval|lastval|setval)\(`([^`]|``)*`\.`/\1(`/g' ||
      printf '\nDELIMITER ;\nsed has failed;\n'
    printf '%s\n' "UPDATE mysql.global_priv SET priv = JSON_REMOVE(JSON_SET(priv, '\$.plugin',
      'mysql_native_password', '\$.authentication_string', 'invalid'), '\$.auth_or')
      WHERE host <> '' AND $account NOT IN ($own_accounts);"
    for table in $grant_tables; do printf '%s\n' "DELETE FROM mysql.$table WHERE $of_old;"; done
    printf 'SET NAMES utf8mb4; DROP DATABASE %s; FLUSH PRIVILEGES;\n' "$old"
  } | load "$@" >/dev/null || {
    [ -z "$naming" ] || echo "cannot load $loaded as $target; recreate these without the name" \
      "$loaded, and back up again: ${naming%, }" >&2
    exit 1
  }
  echo "clusterctl: the snapshot's database $loaded was loaded as $target" >&2
  [ -z "$naming" ] || echo "clusterctl: these still name $loaded, and fail if they mean that" \
    "database: ${naming%, }" >&2
  views=$(query "$@" -e "SELECT CONCAT('CHECK TABLE \`', REPLACE(table_name, '\`', '\`\`'), '\`;')
    FROM information_schema.views WHERE BINARY table_schema = $(literal "$target")" |
    mariadb "$@" --default-character-set=utf8mb4 -N --database="$target" |
    sed -n 's/[[:space:]]check[[:space:]][Ee]rror[[:space:]].*//p' | sort -u | tr '\n' ' ')
  [ -z "$views" ] || echo "clusterctl: these views do not work, and fail backups: ${views% }" >&2
  loaded=$target
fi
printf '%s\n' "$own" | while IFS= read -r name; do
  [ -z "$name" ] || has "$loaded" "$name" || echo "clusterctl: the snapshot has no database $name," \
    "which therefore got no data; it has: $(printf %s "${loaded:-none}" | tr '\n' ' ')" >&2
done)sh";

}  // namespace cctl
