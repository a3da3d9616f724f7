# yaml-language-server: $schema=schemas/cluster.json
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
  localhost: {}

groups:
  hello-hosts: ["localhost"]

# The registry members: 1, 3, 5 or 7 hosts. By default, three that share no rack or zone.
# registry: {hosts: "host[1-3]"}

# The range from which `auto` ports are chosen.
ports: 21000-29999

# Template variables, used as {{vars.NAME}}. Groups, hosts and services can override them.
vars:
  greeting: Hello
