service: web
place: {group: all, count: 2}
user: auto
workdir: release   # so that a command such as `python3 manage.py` finds its files
run: [bin/server]
ports: {http: auto}
route: {host: shop.example.com}
connect: {db: postgres}
env: {DATABASE_URL: "postgres://web:{{secret.db_password | urlencode}}@{{connect.db.host}}:{{connect.db.port}}/shop"}
hooks: {pre_deploy: [bin/migrate]}
health:
  ready: {http: "http:/healthz"}
  live: {http: "http:/healthz"}
stop: {grace: 30s}
limits: {memory: 512M}
failover: true
