service: postgres
release: none
stateful: true
place: {group: database, count: 1}
user: postgres
run: [/usr/lib/postgresql/15/bin/postgres, -D, "{{data_dir}}/cluster", -p, "{{port.main}}", -h, "{{host.address}}", -k, ""]
ports: {main: 5432}
config: [{template: pg-init.sh.mustache, path: init.sh}]
hooks: {pre_start: [/bin/sh, "{{conf_dir}}/init.sh"]}
health: {ready: {notify: true}, start_timeout: 10m}
stop: {signal: INT, target: main}
