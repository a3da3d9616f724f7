service: shop
place: {group: app, count: 1}
connect: {db: postgres}
env:
  DATABASE_URL: "postgres://web:{{secret.DB_PASSWORD | urlencode}}@{{connect.db.host}}:{{connect.db.port}}/shop"
hooks: {pre_deploy: [migrate.py]}
processes:
  web:
    run: [server.py]
    ports: {http: auto}
    route: {host: shop.example.com}
    place: {count: 3}
    health: {ready: {http: "http:/healthz"}}
  worker: {run: [worker.py], place: {count: 2}}
  report: {run: [report.py], schedule: "30 2 * * *"}
