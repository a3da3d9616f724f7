service: app
place: {group: apps, count: 2}
user: nobody
run: [server.py]
ports: {http: auto}
env:
  APP_CONFIG: "{{conf_dir}}/app.ini"
  REDIS_ADDRESS: "{{connect.redis.host}}:{{connect.redis.port}}"
  REDIS_PASSWORD: "{{secret.redis_password}}"
config: [{template: app.ini.mustache, path: app.ini}]
connect: {redis: redis}
# A link to a stateful service leads to one instance, so app.ini lists all members of etcd.
# The app reads that file for each request, and needs no `on_change`.
depends_on: [etcd]
hooks:
  pre_deploy: {run: [migrate.py], timeout: 10m}
health:
  ready: {http: "http:/healthz"}
  start_timeout: 1m
upgrade: {order: start-first, drain: 10s}
