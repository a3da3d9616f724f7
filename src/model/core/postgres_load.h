// The script that loads the output of `pg_dumpall --clean --if-exists` after a first start.
//
// The dump's header drops and creates roles and databases. A first start may have made that
// impossible, so the script prepares the server and edits the header. The rest passes unchanged.
//
// - A template cannot be dropped, so the dump's databases stop being templates first.
// - A role with grants cannot be dropped, so the first start's roles are only reset. They keep
//   today's passwords, and the role that is logged in keeps its attributes too.
//
// With the dump of another service (kLoadOfOtherService):
//
// - All of the first start's roles keep their attributes.
// - Memberships lose their grantor. Since PostgreSQL 16, the other server's superuser cannot be it.
// - If the dump has one application database and lacks this server's, that one gets the name. It
//   and its objects pass to the role for which the first start had made the database. Another
//   ordinary role of the first start keeps its objects, if that heir is a superuser or has its own
//   grants in the dump. The other service's roles then lose their passwords.
#pragma once

namespace cctl {

inline constexpr char kPostgresLoad[] = R"sh(
nl='
'
has() { case "$nl$1$nl" in *"$nl$2$nl"*) ;; *) return 1 ;; esac; }
sql() {
  printf '%s\n' "$1" | PGDATABASE=${2:-postgres} psql -XAtq -v ON_ERROR_STOP=1 -v VERBOSITY=terse \
    -v databases="$databases" -v roles="$roles" -v unchanged="$unchanged" -v own_roles="$own_roles" \
    -v source="$source" -v target="$target" -v heir="$heir"
}
listed() { printf '%s\n' "$header" | LC_ALL=C sed -n "s/^DROP $1 IF EXISTS \(.*\);\$/\1/p"; }
databases= roles= unchanged= own_roles= source= target= heir=
header=$(while IFS= read -r line; do
  printf '%s\n' "$line"
  case $line in '\connect '*) break ;; esac
done)
databases=$(listed DATABASE)
roles=$(listed ROLE)
in_dump="quote_ident(datname) = any(string_to_array(:'databases', chr(10)))"
of_application="not datistemplate and datname <> 'postgres'"
own_roles=$(sql 'select quote_ident(rolname) from pg_roles')
unchanged=$(sql 'select quote_ident(current_user)')
passwords=$(sql "select format('ALTER ROLE %I PASSWORD %L;', rolname, rolpassword)
  from pg_authid where rolpassword is not null")
if [ "$0" = refresh ]; then
  unchanged=$own_roles
  header=$(printf '%s\n' "$header" | LC_ALL=C sed '/^GRANT /s/ GRANTED BY .*;$/;/')
  target=${POSTGRES_DB:-$PGDATABASE}
  [ "${target:-postgres}" != postgres ] ||
    target=$(sql "select min(datname::text) from pg_database where $of_application having count(*) = 1")
  missing=$(sql "select datname from (select datname::text from pg_database where $of_application
    union select :'target') names where datname <> '' and not $in_dump")
  heir=$(sql "select coalesce(
    (select rolname::text from pg_roles where oid = datdba and not rolsuper),
    (select min(rolname::text) from aclexplode(datacl) join pg_roles on oid = grantee
      where not rolsuper and privilege_type = 'CREATE' having count(distinct oid) = 1),
    pg_get_userbyid(datdba)::text) from pg_database where datname = :'target'")
fi
sql "select format('ALTER DATABASE %I IS_TEMPLATE false', datname) from pg_database
    where datistemplate and datname <> 'template1' and $in_dump \gexec
  create temporary view replaced as select * from pg_roles where rolname <> current_user
    and quote_ident(rolname) = any(string_to_array(:'roles', chr(10)));
  select format('REVOKE %s FROM %s CASCADE', roleid::regrole, member::regrole) from pg_auth_members
    where member in (select oid from replaced) \gexec
  select format('ALTER ROLE %I RESET ALL', rolname) from replaced \gexec
  select format('ALTER ROLE %I CONNECTION LIMIT -1 VALID UNTIL %L', rolname, 'infinity') from replaced
    where (rolconnlimit <> -1 or rolvaliduntil is not null)
    and quote_ident(rolname) <> all(string_to_array(:'unchanged', chr(10))) \gexec"
{
  printf '%s\n' "$header" | while IFS= read -r line; do
    name=${line#* ROLE }
    case $line in
      'DROP ROLE '*) continue ;;
      'CREATE ROLE '*) ! has "$own_roles" "${name%;}" || continue ;;
      'ALTER ROLE '*' WITH '*) ! has "$unchanged" "${name% WITH *}" || continue ;;
    esac
    printf '%s\n' "$line"
  done
  cat
} | psql -Xq -v ON_ERROR_STOP=1 -v VERBOSITY=terse postgres
sql "$passwords"
[ "$0" = refresh ] && [ -n "$missing" ] || exit 0
source=$(sql "select min(datname::text) from pg_database where $of_application and $in_dump
  having count(*) = 1")
if [ -n "$source" ] && has "$missing" "$target"; then
  heir=${heir:-$(sql 'select current_user')}
  sql "select count(pg_terminate_backend(pid)) from pg_stat_activity
      where datname in (:'source', :'target');
    drop database if exists :\"target\";
    alter database :\"source\" rename to :\"target\";
    alter database :\"target\" owner to :\"heir\";
    select format('ALTER ROLE %I PASSWORD NULL', rolname) from pg_authid where rolpassword is not null
      and quote_ident(rolname) <> all(string_to_array(:'own_roles', chr(10))) \gexec" >/dev/null
  sql "select format('ALTER %s %s OWNER TO %I', type, identity, :'heir') from (
      select tableoid, oid, nspowner from pg_namespace where nspname !~ '^pg_'
      union all select tableoid, oid, relowner from pg_class
        where relkind in ('r', 'p', 'v', 'm', 'f', 'S') and relpersistence <> 't'
      union all select tableoid, oid, proowner from pg_proc
      union all select tableoid, oid, typowner from pg_type
      union all select 'pg_largeobject'::regclass, oid, lomowner from pg_largeobject_metadata
    ) objects (catalog, id, owner) join pg_roles on pg_roles.oid = owner, pg_identify_object(catalog, id, 0)
    where (id >= 16384 or type = 'large object') and rolname <> :'heir'
      and (rolsuper or quote_ident(rolname) <> all(string_to_array(:'own_roles', chr(10)))
        or not exists (select from pg_roles where rolname = :'heir'
          and (rolsuper or quote_ident(rolname) = any(string_to_array(:'roles', chr(10))))))
      and not exists (select from pg_depend where (classid, objid, objsubid) = (catalog, id, 0)
        and deptype in ('e', 'i'))
    order by type = 'sequence' \gexec" "$target"
  echo "clusterctl: the snapshot's database $source was loaded as $target, for the role $heir" >&2
else
  target=
fi
printf '%s\n' "$missing" | while IFS= read -r name; do
  [ "$name" = "$target" ] || echo "clusterctl: the snapshot has no database $name, which therefore" \
    "got no data; it has: $(printf %s "${databases:-postgres}" | tr '\n' ' ')" >&2
done)sh";

}  // namespace cctl
