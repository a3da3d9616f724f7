# yaml-language-server: $schema=../schemas/service.json
# The manifest of one service: where it runs, and how it is started, checked and upgraded.
# Run `clusterctl deploy hello 1.0.0` to start it.

service: hello

# The number of instances in a group. `{hosts: [host1, host2]}` runs one on each listed host.
place: {group: hello-hosts, count: 1}

# A relative program path refers to the release. {{...}} is rendered for each instance.
run: [bin/hello, "{{conf_dir}}/hello.conf"]

# `auto` picks a free port, available as {{port.main}} and $PORT_MAIN. With {socket: true}, the shim
# binds the port and passes it to the program, so that no connection is refused during a restart.
# ports: {main: auto}

# Config files, rendered from ../templates into {{conf_dir}}.
config:
  - {template: hello.conf.mustache, path: hello.conf, mode: "0644"}

env:
  HELLO_FROM: "{{instance.name}} on {{host.name}}"

# `ready` decides whether an instance gets clients; without it, listening on a port is enough.
# An instance that keeps failing `live` is restarted.
# health: {ready: {tcp: main}, live: {tcp: main}}

# Limits for all processes of an instance together.
# limits: {memory: 512M, cpu: 0.5}

restart: {policy: always, backoff: 100ms..30s}
stop: {signal: TERM, grace: 5s}

# Replace a quarter of the instances at a time. Start each new process before stopping the old one.
upgrade: {batch: 25%, order: start-first}

logs: {max_size: 16M, keep: 3}

vars:
  interval: 10
