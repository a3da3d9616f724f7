service: app
place: {group: apps, count: 1}
env:
  REDIS_ADDRESS: "{{connect.redis.host}}:{{connect.redis.port}}"
  REDIS_PASSWORD: "{{secret.redis_password}}"
connect: {redis: redis}
hooks:
  pre_deploy: {run: [migrate.py], timeout: 10m}
processes:
  web:
    place: {count: 2}
    run: [server.py]
    ports: {http: auto}
    env: {APP_CONFIG: "{{conf_dir}}/app.ini"}
    config: [{template: app.ini.mustache, path: app.ini}]
    # A link to a stateful service leads to one instance, so app.ini lists all members of etcd.
    # The app reads that file for each request, and needs no `on_change`.
    depends_on: [etcd]
    health:
      ready: {http: "http:/healthz"}
      start_timeout: 1m
    upgrade: {order: start-first}
  report:
    run: [report.py]
    schedule: {cron: "30 2 * * *", timeout: 1h}
