"""Real servers under `sandbox: strict`."""

import json
import os
import sys
import tempfile
import unittest
from pathlib import Path

from harness import BUILD_DIR, TOP, Testbed, namespaces_permitted, wait_for
from network_harness import NetworkCase

sys.path.insert(0, os.path.join(TOP, "examples"))

from demo import HOSTS, Demo  # noqa: E402

NGINX = """daemon off; pid {{tmp_dir}}/pid; error_log stderr; events {}
http { access_log {{log_dir}}/access.log; client_body_temp_path /tmp/body; proxy_temp_path /tmp/proxy;
  fastcgi_temp_path /tmp/fastcgi; uwsgi_temp_path /tmp/uwsgi; scgi_temp_path /tmp/scgi;
  server { listen {{port.main}}; return 200 '"nginx"'; } }"""
WSGI = """def application(_, start):
    start("200 OK", [])
    return [b'"gunicorn"']"""
NODE = """require("fs").writeFileSync(require("os").homedir() + "/cache", "");
require("http").createServer((_, answer) => answer.end('"node"')).listen(process.env.PORT)"""
JAVA = """public class Web { public static void main(String[] words) throws Exception {
  var server = com.sun.net.httpserver.HttpServer.create(
      new java.net.InetSocketAddress(Integer.parseInt(System.getenv("PORT"))), 0);
  server.createContext("/", one -> { one.sendResponseHeaders(200, 2); one.getResponseBody().write("17".getBytes());
    one.close(); });
  server.start(); } }"""


class Servers(NetworkCase):
    def setUp(self):
        self.cluster(1)

    def deploy(self, run, files=None, **keys):
        for name, text in (files or {}).items():
            self.c.template(name, text)
        config = [{"template": name, "path": name} for name in files or {}]
        self.service("app", 1, run, sandbox="strict", ports={"main": "auto"}, config=config, **keys)
        self.c.run("deploy", "app")

    def answer(self):
        return self.c.get(self.c.endpoints("app")[0])[1]

    def inside(self, *words):
        return self.c.run("run", "app", "--", *words).stdout.strip()

    def test_nginx(self):
        self.deploy(["/usr/sbin/nginx", "-e", "stderr", "-c", "{{conf_dir}}/nginx.conf"], {"nginx.conf": NGINX})
        self.assertEqual(self.answer(), "nginx")

    def test_gunicorn(self):
        self.deploy(["/usr/bin/python3", "-m", "gunicorn", "--bind", ":{{port.main}}", "--workers", "2",
                     "--pythonpath", "{{conf_dir}}", "wsgi"], {"wsgi.py": WSGI})
        self.assertEqual(self.answer(), "gunicorn")

    def test_node(self):
        self.deploy(["node", "{{conf_dir}}/server.js"], {"server.js": NODE})
        self.assertEqual(self.answer(), "node")

    def test_redis_saves_its_keys(self):
        self.deploy(["/usr/bin/redis-server", "--port", "{{port.main}}"], stateful=True)
        self.inside("redis-cli", "-p", "{{port.main}}", "set", "key", "kept")
        self.c.run("restart", "app", "--yes")
        self.assertEqual(self.inside("redis-cli", "-p", "{{port.main}}", "get", "key"), "kept")

    def test_postgresql_in_the_working_directory(self):
        programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
        script = f'[ -f PG_VERSION ] || {programs}/initdb -D .; exec {programs}/postgres -D . -k /tmp -h 0.0.0.0'
        self.deploy(["/bin/sh", "-ec", script], stateful=True, stop={"signal": "INT", "target": "main"},
                    env={"PGHOST": "/tmp", "PGPORT": "{{port.main}}", "PGDATABASE": "postgres"})
        self.inside(f"{programs}/psql", "-c", "create table kept as select 7")
        self.c.run("restart", "app", "--yes")
        self.assertEqual(self.inside(f"{programs}/psql", "-Atc", "table kept"), "7")

    def test_a_jvm_leaves_its_stacks_and_its_report(self):
        self.deploy(["java", "-Xmx64m", "{{conf_dir}}/Web.java"], {"Web.java": JAVA})
        self.assertEqual(self.answer(), 17)
        self.c.run("signal", "QUIT", "app/0")
        wait_for(lambda: "Full thread dump" in self.c.run("logs", "app", "-n", "1000").stdout, what="its stacks")
        self.c.run("signal", "SEGV", "app/0")
        wait_for(lambda: "hs_err" in json.dumps(self.c.json("cores", "app")), what="its report")


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class Sudoku(unittest.TestCase):
    def test_an_upgrade_under_load_loses_no_request(self):
        demo = Demo(BUILD_DIR, self.enterContext(tempfile.TemporaryDirectory()))
        bed = Testbed(HOSTS, fast=True).up()
        self.addCleanup(bed.down)
        demo.prepare(bed)
        for service in "sudoku-solver", "web-server":
            with open(f"{demo.inventory}/services/{service}.yaml", "a", encoding="utf-8") as manifest:
                manifest.write("sandbox: strict\n")
            demo.clusterctl("deploy", service, "1.0.0")
        load = self.enterContext(demo.start_load(rate=20))
        self.addCleanup(load.kill)
        demo.clusterctl("deploy", "sudoku-solver", "1.1.0")
        self.assertEqual(demo.summary(load), 0)


if __name__ == "__main__":
    unittest.main()
