service: sudoku-solver
place: {group: solvers, count: 3}
run: [bin/sudoku-solver, --port, "{{port.main}}", --admin-port, "{{port.admin}}", --conf, "{{conf_dir}}/solver.conf"]
ports: {main: auto, admin: auto}
config: [{template: solver.conf.mustache, path: solver.conf}]
vars: {threads: "0", motd: "solves sudokus"}
health:
  ready: {http: "admin:/healthz", interval: 2s}
  start_timeout: 30s
stop: {signal: TERM, grace: 10s}
# The new solver is known to the web servers before the old one is stopped.
upgrade: {batch: 1, order: start-first}
