"""A project moves from Docker Compose to clusterctl on the same test host."""

import json
import unittest
from pathlib import Path

import images
from compose_case import ComposeTest, write_files
from docker_host import CLUSTER_OPTIONS, Docker
from harness import wait_for
from ingress_harness import fetch_plain
from reserved_port import reserved_port

PROJECT = """
services:
  proxy:
    build: proxy
    ports: ["${SITE_PORT}:80"]
    volumes: ["uploads:/uploads:ro"]
    depends_on: [app]
  app:
    build: app
    init: true
    env_file: .env
    volumes: ["/usr:/usr:ro", "uploads:/uploads"]
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    build: migrate
    env_file: .env
    volumes: ["/usr:/usr:ro"]
    depends_on: {db: {condition: service_healthy}}
  db:
    image: ${REGISTRY}/postgres:15
    environment: {POSTGRES_USER: $PGUSER, POSTGRES_DB: $PGUSER}
    healthcheck: {test: pg_isready -h localhost, interval: 1s, retries: 200}
    volumes: ["/usr:/usr:ro", "rows:/var/lib/postgresql/data"]
volumes: {rows: {}, uploads: {}}
"""
APP = """
import http.server, json, os, pathlib, subprocess
def sql(text):
    return subprocess.check_output(["psql", "-Atc", text], text=True).split()
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        sql(f"insert into orders values ('{self.path[1:]}')")
        for directory in "/uploads", "/cache":
            pathlib.Path(directory + self.path).write_text("file of " + self.path[1:])
        self.do_GET()
    def do_GET(self):
        body = json.dumps({"rows": sql("select * from orders"), "cache": sorted(os.listdir("/cache"))})
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body.encode())
http.server.HTTPServer(("", 5000), Handler).serve_forever()
"""
MIGRATION = "create table if not exists orders (name text); insert into orders values ('migrated')"
FILES = {
    "compose.yaml": PROJECT,
    ".env": "SITE_PORT=8081\nPGHOST=db\nPGUSER=storekeeper\n",
    "proxy/Dockerfile": "FROM test-nginx\nCOPY site.conf /etc/nginx/conf.d/\n",
    "proxy/site.conf": "server { listen 127.0.0.1:3000; location /uploads { root /; }\n"
                       "location / { proxy_pass http://app:5000; } }",
    "app/Dockerfile": 'FROM test-postgres\nENV CACHE=/cache\nVOLUME $CACHE\n'
                      'COPY app.py /\nSTOPSIGNAL SIGTERM\nENTRYPOINT ["python3", "/app.py"]\n',
    "app/app.py": APP,
    "migrate/Dockerfile": f'FROM test-postgres\nENTRYPOINT ["psql", "-c"]\nCMD ["{MIGRATION}"]\n',
}


def failing_copy(volume):
    """Its archive is well-formed, but the command that has written it fails."""
    return f'docker() {{ command docker "$@" && [[ "$1 $found" != "cp "{volume} ]]; }}\n'


class Move(ComposeTest):
    OPTIONS = CLUSTER_OPTIONS

    def visit(self, port, path="/", method="GET"):
        try:
            response = fetch_plain(f"{self.c.bed.addr(1)}:{port}", "shop.test", path, method=method)
        except ConnectionError:  # Compose returns before its proxy listens
            return False
        return response.status == 200 and response.body.decode()

    def test_it_keeps_its_rows_and_uploads_and_a_copy_runs_beside_it(self):
        docker = Docker(self.c.bed)
        docker.load("test-nginx:latest", images.nginx("1"))
        docker.load("test-postgres:latest", images.postgres(""))
        registry = f"127.0.0.1:{reserved_port()}"  # nothing listens, so only Docker has that image
        docker("tag", "test-postgres", f"{registry}/postgres:15")
        environment = {**self.c.environment(), **docker.environment(), "DOCKER_BUILDKIT": "0", "REGISTRY": registry}
        self.c.environment = lambda: environment
        file = Path(self.c.directory, "shop/compose.yaml")
        write_files(file.parent, FILES)
        self.tool("docker-compose", "-f", file, "up", "-d")
        wait_for(lambda: self.visit(8081), what="the site under Compose")
        for order in "/one", "/two":
            self.assertTrue(self.visit(8081, order, "POST"))

        self.assertIn("/cache/\nerror: the image has data", self.paste(self.c.run("import", file).stdout, check=1))
        report = self.c.run("import", file).stdout
        self.assertIn("runs under that name", self.paste(report.replace("project=shop", "project=other"), check=1))
        self.c.bed.exec(1, "mount --bind /dev/null /usr/bin/catatonit")
        self.assertIn("install the package catatonit", self.paste(report, check=1))
        self.assertTrue(self.visit(8081))
        self.c.bed.exec(1, "umount /usr/bin/catatonit")
        self.paste(report, failing_copy("*"), check=65)
        database = docker("start", docker("ps", "-aqf", "name=db"))
        self.assertIn("copies are outdated", self.paste(report, check=1))
        docker("stop", database)
        self.assertIn("copies are outdated", self.paste(report, check=1))
        Path(self.c.inventory, "secrets/shop/compose-stopped").unlink()
        self.assertNotIn("skipped", self.paste(report, failing_copy("shop_rows"), check=65))
        self.assertEqual((self.c.instances(), docker("ps", "-q")), ({}, ""))
        output = self.paste(report)
        for text in "uploads is skipped", "cache is skipped", "db/0: imported":
            self.assertIn(text, output)
        moved = {"rows": ["migrated", "one", "two", "migrated"], "cache": ["one", "two"]}
        self.assertEqual(json.loads(self.visit(8081)), moved)
        self.assertEqual(self.visit(8081, "/uploads/two"), "file of two")

        write_files(file.parent, {"app/Dockerfile": FILES["app/Dockerfile"].replace("$CACHE", "/cache")})
        environment.update(COMPOSE_PROJECT_NAME="blog", SITE_PORT="8082")
        self.assertIn("no volume blog_rows", self.paste(self.c.run("import", file).stdout))
        self.assertEqual(json.loads(self.visit(8082, "/post", "POST"))["rows"], ["migrated", "post"])
        self.assertFalse(self.visit(8082, "/uploads/two"))
        self.assertEqual(json.loads(self.visit(8081)), moved)
        self.assertTrue(self.c.json("plan")["empty"])

        self.assertTrue(self.visit(8081, "/three", "POST"))
        self.paste(report.partition("as of the move:")[2].partition("\n\n")[0])
        self.assertEqual(json.loads(wait_for(lambda: self.visit(8081), what="Compose"))["cache"], ["one", "two"])


class WayBack(ComposeTest):
    OPTIONS = CLUSTER_OPTIONS

    def test_a_project_goes_back_and_forth(self):
        docker = Docker(self.c.bed)
        image = f"127.0.0.1:{reserved_port()}/shell:1"
        docker.load(image, images.shell())
        environment = {**self.c.environment(), **docker.environment()}
        self.c.environment = lambda: environment
        file = Path(self.c.directory, "shop/compose.yaml")
        db = {"image": image, "volumes": ["rows:/data"]}
        reset = {**db, "profiles": ["tools"], "command": ["sh", "-c", "echo empty >/data/rows"]}
        write_files(file.parent, {file.name: json.dumps({"services": {"db": db, "reset": reset},
                                                         "volumes": {"rows": {}}})})
        self.tool("docker-compose", "-f", file, "--profile", "tools", "up", "-d")
        database, resetter = (docker("ps", "-aqf", f"name={name}") for name in ("db", "reset"))
        docker("wait", resetter)
        docker("exec", database, "sh", "-c", "echo one >/data/rows")
        report = self.c.run("import", file).stdout
        way_back = report.partition("as of the move:")[2].partition("\n\n")[0]
        self.paste(report)
        self.paste(way_back)
        docker("wait", resetter)
        self.assertEqual(docker("exec", database, "cat", "/data/rows"), "one")

        docker("exec", database, "sh", "-c", "echo two >/data/rows")
        self.tool("docker-compose", "-f", file, "down")
        self.assertIn("copies are outdated", self.paste(report, check=1))
        Path(self.c.inventory, "secrets/shop/compose-stopped").unlink()
        self.paste(report.replace(" --if-new", ""))
        self.assertEqual(self.c.run("run", "--inside", "db", "--", "cat", "/data/rows").stdout, "two\n")

        self.assertIn("docker compose up", self.paste(way_back, check=1))
        self.assertEqual(self.c.instances()["db/0"]["state"], "ready")
        self.c.run("stop", "db", "--yes")
        self.paste(report)
        self.assertEqual(self.c.instances()["db/0"]["state"], "stopped")


if __name__ == "__main__":
    unittest.main()
