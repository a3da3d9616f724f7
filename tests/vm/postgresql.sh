# shellcheck shell=bash
# The part of guest.sh in which bob runs PostgreSQL without root, under RemoveIPC and KillUserProcesses (see rootless.sh).
pg_bin=/usr/lib/postgresql/15/bin

sql() { $pg_bin/psql -h 127.0.0.1 -U bob -d postgres -Atc "$1"; }
sql_gives() { [ "$(sql "$1")" = "${2:?}" ]; }
bobs_log_has() { grep "$1" /home/bob/.clusterctl/services/postgres/instances/0/log/current; }

postgresql_before_reboot() {
  cat >bob/services/postgres.yaml <<YAML
service: postgres
release: none
stateful: true
place: {hosts: [localhost]}
run: [$pg_bin/postgres, -D, cluster, -h, 127.0.0.1, -k, ""]
ports: {main: {port: 5432, local: true}}
hooks: {pre_start: {run: [/bin/sh, -c, "[ -d cluster ] || $pg_bin/initdb --auth=trust cluster"], timeout: 10m}}
health: {ready: {notify: true}, start_timeout: 5m}
stop: {signal: INT, target: main, grace: 1m}
YAML
  check "bob deploys PostgreSQL" ./clusterctl -i bob deploy postgres
  check "it stores rows" sql 'create table orders as select generate_series(1, 1000)'
  started=$(sql 'select pg_postmaster_start_time()')
  check "bob asks for its status" ./clusterctl -i bob status --strict
  check "he is logged out again" is_logged_out
  check "the same PostgreSQL takes new sessions" sql_gives 'select pg_postmaster_start_time()' "$started"
}

postgresql_after_reboot() {
  check "PostgreSQL has its rows after the reboot, without a login" sql_gives 'select count(*) from orders' 1000
  check "it had got its stop.signal" bobs_log_has 'received fast shutdown request'
  check "it had ended in order" bobs_log_has 'database system is shut down'
}
