service: etcd
release: none
stateful: true
place: {group: coordinators, per_host: 1}
user: etcd
run: [/usr/bin/etcd]
ports: {client: 2379, peer: 2380}
env:
  ETCD_NAME: "{{host.name}}"
  ETCD_DATA_DIR: "{{data_dir}}/etcd"
  ETCD_LISTEN_CLIENT_URLS: "http://0.0.0.0:{{port.client}}"
  ETCD_LISTEN_PEER_URLS: "http://0.0.0.0:{{port.peer}}"
  ETCD_ADVERTISE_CLIENT_URLS: "http://{{host.address}}:{{port.client}}"
  ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://{{host.address}}:{{port.peer}}"
  ETCD_INITIAL_CLUSTER: "{{#peers}}{{host}}=http://{{address}}:{{port.peer}}{{^last}},{{/last}}{{/peers}}"
  ETCD_INITIAL_CLUSTER_TOKEN: "{{cluster}}"
health:
  ready: {http: "client:/health"}
  start_timeout: 2m
upgrade: {min_serving: 2}
