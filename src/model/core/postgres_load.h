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
// - All of the first start's roles keep their attributes. The script names those that they lack.
// - Memberships lose their grantor. Since PostgreSQL 16, the other server's superuser cannot be it.
// - If the dump has one application database and lacks this server's, that one gets the name. It
//   and its objects pass to the role for which the first start had made the database. Another
//   ordinary role of the first start keeps its objects, if that heir is a superuser or has its own
//   grants in the dump. The heir gets the former owner's search path there. The other service's
//   roles then lose their passwords.
#pragma once

namespace cctl {

inline constexpr char kPostgresLoad[] = R"sh(
nl='
'
has() { case "$nl$1$nl" in *"$nl$2$nl"*) ;; *) return 1 ;; esac; }
sql() {
  printf '%s\n' "$1" | PGDATABASE=${2:-postgres} psql -XAtq -v ON_ERROR_STOP=1 -v VERBOSITY=terse \
    -v databases="$databases" -v roles="$roles" -v unchanged="$unchanged" -v own_roles="$own_roles" \
    -v source="$source" -v target="$target" -v heir="$heir" -v former="$former" \
    -v attributes="$attributes"
}
listed() { printf '%s\n' "$header" | LC_ALL=C sed -n "s/^DROP $1 IF EXISTS \(.*\);\$/\1/p"; }
databases= roles= unchanged= own_roles= source= target= heir= former= attributes=
owner_of() {
  sql "select coalesce(
    (select rolname::text from pg_roles where oid = datdba and not rolsuper),
    (select min(rolname::text) from aclexplode(datacl) join pg_roles on oid = grantee
      where not rolsuper and privilege_type = 'CREATE' having count(distinct oid) = 1),
    pg_get_userbyid(datdba)::text) from pg_database where datname = :'$1'"
}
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
  heir=$(owner_of target)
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
[ "$0" = refresh ] || exit 0
source=$(sql "select min(datname::text) from pg_database where $of_application and $in_dump
  having count(*) = 1")
if [ -n "$source" ] && [ -n "$missing" ] && has "$missing" "$target"; then
  former=$(owner_of source)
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
  sql "create temporary view paths as select rolname, setdatabase, substr(setting, 13) as path
      from pg_db_role_setting left join pg_roles on oid = setrole, unnest(setconfig) setting
      where setting like 'search_path=%' and (setrole = 0 or rolname in (:'former', :'heir'))
        and setdatabase in (0, (select oid from pg_database where datname = :'target'));
    select format('SELECT set_config(%L, %L, false)', 'search_path',
        case when has_schema then replace(path, quote_ident('\$user'), quote_ident(:'former')) else path end),
      format('ALTER ROLE %I IN DATABASE %I SET search_path FROM CURRENT', :'heir', :'target')
    from (select coalesce((select path from paths where rolname = :'former' or rolname is null
          order by rolname is null, setdatabase = 0 limit 1), current_setting('search_path')) as path,
        exists (select from pg_namespace where nspname = :'former') as has_schema) found
    where :'former' <> :'heir' and (has_schema or exists (select from paths where rolname = :'former'))
      and not exists (select from paths where rolname = :'heir'
        and quote_ident(rolname) = any(string_to_array(:'roles', chr(10)))) \gexec" "$target" >/dev/null
  echo "clusterctl: the snapshot's database $source was loaded as $target, for the role $heir" >&2
else
  target=
fi
printf '%s\n' "$missing" | while IFS= read -r name; do
  [ -z "$name" ] || [ "$name" = "$target" ] || echo "clusterctl: the snapshot has no database $name," \
    "which therefore got no data; it has: $(printf %s "${databases:-postgres}" | tr '\n' ' ')" >&2
done
attributes=$(printf '%s\n' "$header" | LC_ALL=C sed -n 's/^ALTER ROLE \(.* WITH [A-Z ]*BYPASSRLS\).*/\1/p')
sql "select format('clusterctl: the role %s lacks %s, which %s has in the snapshot; ALTER ROLE grants that',
    rolname, string_agg(word, ', ' order by word), name)
  from (select substring(line from '^(.*) WITH ') as name,
      string_to_array(substring(line from '.* WITH (.*)'), ' ') as words
    from unnest(string_to_array(:'attributes', chr(10))) line) dumped
  join pg_roles on quote_ident(rolname) = name or (rolname = :'heir' and name = quote_ident(:'former')),
  lateral (values ('SUPERUSER', false), ('INHERIT', rolinherit), ('CREATEROLE', rolcreaterole),
    ('CREATEDB', rolcreatedb), ('LOGIN', rolcanlogin), ('REPLICATION', rolreplication),
    ('BYPASSRLS', rolbypassrls)) own (word, is_set)
  where word = any(words) and not is_set and not rolsuper group by rolname, name order by 1" >&2)sh";

}  // namespace cctl
