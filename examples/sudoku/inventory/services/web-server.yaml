service: web-server
place: {group: front, per_host: 1}
run: [bin/web-server, --port, "{{port.main}}", --conf, "{{conf_dir}}/web.conf"]
ports: {main: auto}
config: [{template: web.conf.mustache, path: web.conf}]
depends_on: [sudoku-solver]     # start order, and no retiring the solvers under it
vars: {motd: "asks the solvers"}
health: {ready: {http: "main:/readyz"}}
