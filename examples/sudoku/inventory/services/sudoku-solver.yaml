service: sudoku-solver
place: {group: solvers, count: 3}
run: [bin/sudoku-solver, --port, "{{port.main}}", --admin-port, "{{port.admin}}", --conf, "{{conf_dir}}/solver.conf"]
ports: {main: auto, admin: auto}
config: [{template: solver.conf.mustache, path: solver.conf}]
vars: {threads: "0", motd: "solves sudokus"}
health: {ready: {http: "admin:/healthz"}}
