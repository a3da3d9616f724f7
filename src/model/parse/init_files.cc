#include "model/parse/init_files.h"

#include <fmt/format.h>

#include <string_view>

#include "model/reference/json_schema.h"

namespace cctl {
namespace {

constexpr std::string_view kClusterHead =
    R"(# yaml-language-server: $schema=schemas/cluster.json
# This directory describes the hosts and services of one cluster. Keep it in git.
# `clusterctl validate` checks all its files without contacting a host.

cluster: demo

# clusterctl's directory on each host. The default needs root, or sudo without a password.
# Without either, use a path in the home directory. All services then run as the login.
# root: ~/.clusterctl

# The release store on this machine, relative to this file.
releases: ../releases

# clusterctl uses ssh_config, ssh-agent and known_hosts as ssh does. Settings here override them.
# ssh: {user: deploy, port: 22, identity_file: ~/.ssh/id_ed25519, connect_timeout: 5s, become: sudo}

# A host's name is also its address, unless you set `address`. One entry can cover several hosts:
#   host[1-3]: {}
#   host4: {address: 10.0.0.14, ssh: {port: 2222}, labels: {rack: b}, vars: {zone: east}}
hosts:
  )";

constexpr std::string_view kClusterTail = R"(

groups:
  hello-hosts: [")";

constexpr std::string_view kClusterEnd = R"("]

# The registry members: 1, 3, 5 or 7 hosts. By default, three that share no rack or zone.
# registry: {hosts: "host[1-3]"}

# The range from which `auto` ports are chosen.
ports: 21000-29999

# Template variables, used as {{vars.NAME}}. Groups, hosts and services can override them.
vars:
  greeting: Hello
)";

constexpr std::string_view kService =
    R"(# yaml-language-server: $schema=../schemas/service.json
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
)";

constexpr std::string_view kTemplate =
    R"({{! A Mustache template. Names in double braces are replaced; an unknown name is an error. }}
# Settings of {{service}} {{version}}, instance {{instance.index}}, read by a shell.
greeting='{{vars.greeting}} from {{host.name}}'
interval={{vars.interval}}
)";

constexpr std::string_view kProgram = R"(#!/bin/sh
# A service that greets: it reads its settings, prints a line now and then, and stops when told.
set -eu
. "$1"
trap 'echo "stopping"; exit 0' TERM INT
echo "started as ${HELLO_FROM}"
while :; do
  echo "${greeting}"
  sleep "${interval}" &
  wait $!
done
)";

std::string clusterFile(const std::string& host, const std::string& settings) {
  std::string text(kClusterHead);
  text += host + ": " + settings;
  text += kClusterTail;
  text += host;
  text += kClusterEnd;
  return text;
}

}  // namespace

std::vector<InitFile> initFiles(const std::string& host, const std::string& settings) {
  std::vector<InitFile> files = {
      {"inventory/cluster.yaml", clusterFile(host, settings)},
      {"inventory/services/hello.yaml", std::string(kService)},
      {"inventory/templates/hello.conf.mustache", std::string(kTemplate)},
      {"releases-src/hello/bin/hello", std::string(kProgram), true},
  };
  for (const JsonSchema& schema : jsonSchemas())
    files.push_back(
        {"inventory/schemas/" + std::string(schema.kind) + ".json", std::string(schema.text)});
  return files;
}

std::string oneHostCluster(const std::string& name, const std::string& host,
                           const std::string& releases, const std::string& settings) {
  return fmt::format(
      "cluster: {}\nroot: /opt/clusterctl\nreleases: {}\n"
      "ssh: {{become: sudo}}\nhosts:\n  {}: {}\n",
      name, releases, host, settings);
}

}  // namespace cctl
