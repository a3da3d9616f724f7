"""Debian's python3-consul2 and npm's `consul` run unchanged beside the agent. It needs the npm registry."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from consul_agent import AGENT, call, nodes_in
from harness import SharedCluster, wait_for

# Each prints "peers PORT..." at every answer, and exits at its first failed request.
PYTHON = """#!/usr/bin/python3
import consul, os, socket, threading, time
threading.excepthook = lambda failure: (print(failure, flush=True), os._exit(1))
port = int(os.environ["PORT"])
consul.Consul().agent.service.register("python-client", port=port, check=consul.Check.ttl("10s"))
listener = socket.create_server(("", port))
def beat():
    agent = consul.Consul().agent
    while agent.check.ttl_pass("service:python-client"):
        time.sleep(0.02)
    os._exit(1)
threading.Thread(target=beat, daemon=True).start()
health, index = consul.Consul().health, None
while True:
    index, entries = health.service("peer", index=index, passing=True)
    print("peers", *(one["Service"]["Port"] for one in entries), flush=True)
"""
NODE = """#!/usr/bin/env node
const consul = new (require("consul"))();
const port = Number(process.env.PORT);
const fail = error => { console.log(error); process.exit(1); };
consul.agent.service.register({name: "node-client", port, check: {ttl: "10s"}}).then(() => {
  require("net").createServer(socket => socket.destroy()).listen(port);
  setInterval(() => consul.agent.check.pass("service:node-client").catch(fail), 20);
  const watch = consul.watch({method: consul.health.service, options: {service: "peer", passing: true}});
  watch.on("error", fail);
  watch.on("change", entries => console.log(["peers", ...entries.map(one => one.Service.Port)].join(" ")));
}, fail);
"""
CLIENTS = "python-client", "node-client"


class LibrariesTest(SharedCluster):
    def deploy_client(self, name, program, directory):
        path = Path(directory, "bin/run")
        path.parent.mkdir()
        path.write_text(program)
        path.chmod(0o755)
        self.c.run("release", "add", name, "1", directory)
        self.c.manifest(name, f"service: {name}\nplace: {{hosts: [host1]}}\nrun: [bin/run]\nports: {{main: auto}}\n"
                              f"depends_on: [{AGENT}]\nhealth: {{ready: {{tcp: main}}}}\n")
        self.c.run("deploy", name, "1")

    def await_peers(self, count):
        ports = [one["ports"]["main"] for one in self.c.endpoints("peer") if one["state"] == "ready"]
        self.assertEqual(len(ports), count)
        for name in CLIENTS:
            wait_for(lambda: self.c.run("logs", name, "-n", "1").stdout.split("peers")[-1].split()
                     == list(map(str, ports)), what=f"{ports} in {name}")

    def test_they_follow_a_peer_without_a_failed_request(self):
        self.c.append("cluster.yaml", "\nconsul: {hosts: host1}\n")
        self.c.run("apply", AGENT)
        self.deployed("peer")
        self.deploy_client("python-client", PYTHON, self.enterContext(tempfile.TemporaryDirectory()))
        modules = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run(["npm", "install", "--silent", "--ignore-scripts", "--prefix", modules, "consul@2.0.1"],
                       check=True)
        self.deploy_client("node-client", NODE, modules)
        pids = [self.pids(name) for name in CLIENTS]
        self.await_peers(2)
        self.deployed("peer", "2.0.0")
        self.await_peers(2)
        self.c.run("drain", "peer/1")
        self.await_peers(1)
        self.c.run("restart", AGENT, "--yes")
        self.c.run("undrain", "peer/1")
        self.await_peers(2)

        for host in 2, 3:
            self.c.bed.cut(host)
        self.c.run("restart", AGENT, "--yes", "--without-quorum", check=(0, 4))
        self.assertEqual(nodes_in(call(self.c, 1, "GET", "health/service/peer")), ["host1", "host2"])
        for host in 2, 3:
            self.c.bed.heal(host)
            self.c.await_host(host)
        self.c.run("drain", "peer/1")
        self.await_peers(1)
        self.assertEqual([self.pids(name) for name in CLIENTS], pids)


if __name__ == "__main__":
    unittest.main()
