cluster: shop
root: /opt/clusterctl
releases: ../releases
keep_releases: 10
ssh: {user: deploy, become: sudo}
hosts:
  host1: {address: 10.0.0.11}
  host2: {address: 10.0.0.12}
  host3: {address: 10.0.0.13}
groups: {database: [host2, host3]}
registry: {hosts: [host1, host2, host3]}   # the masters run there too
secrets:
  db_password: {env: DB_PASSWORD}
  restic: {env: RESTIC_PASSWORD}
  s3: {env: S3_SECRET}
  pager: {env: PAGER_URL}
ingress:
  hosts: [host1, host2]
  acme: {email: ops@example.com, accept_terms: true}
backups:
  repository: s3:https://s3.example.com/acme
  env: {RESTIC_PASSWORD: "{{secret.restic}}", AWS_ACCESS_KEY_ID: acme, AWS_SECRET_ACCESS_KEY: "{{secret.s3}}"}
alerts:
  - {on: [problem], webhook: "{{secret.pager}}"}
