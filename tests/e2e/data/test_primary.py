"""Services with `primary`. A file on each host gives the test program its role."""

import json
import socket
import unittest

import images
from backups import BackupCluster
from harness import interrupt, wait_for
from ingress_harness import fetch_plain

SERVER = """
import http.server, os, sys, time
role = lambda: open("/opt/roles/role").read().strip()
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        if self.path == "/primary" and role() == "busy":
            open("/opt/roles/delayed", "a").write(".")
            time.sleep(4)
        passes = {"/primary": role() in ("primary", "busy"), "/ready": role() != "broken"}.get(self.path, True)
        self.wfile.write(b"HTTP/1.1 %d -\\r\\nContent-Length: %d\\r\\n\\r\\n%s" % (
            200 if passes else 503, 99 if self.path == "/stream" else 5, os.environ["CLUSTERCTL_HOST"].encode()))
http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
"""


class Group(unittest.TestCase):
    """db/0 and db/1 run on host2 and host3. The second is the primary."""

    def set_up(self, **options):
        self.c = self.enterContext(BackupCluster(3, **options))
        for host in 2, 3:
            self.c.bed.exec(host, "install -d -m 777 /opt/roles; echo first >/opt/rows")
        self.set_roles("standby", "primary")
        self.c.template("server.py", SERVER)
        return self.c

    def describe(self, **keys):
        self.c.manifest("db", json.dumps({key: value for key, value in {
            "service": "db", "release": "none", "stateful": True, "place": {"group": "database", "per_host": 1},
            "run": ["/usr/bin/python3", "{{conf_dir}}/server.py", "{{port.main}}"], "ports": {"main": "auto"},
            "config": [{"file": "server.py", "path": "server.py"}], "primary": {"http": "main:/primary"},
            "health": {"ready": {"http": "main:/ready"}}, **keys}.items() if value is not None}))

    def set_roles(self, *roles):
        for host, role in enumerate(roles, 2):
            self.c.bed.exec(host, f"cd /opt/roles; echo {role} >new; chmod 644 new; mv new role")

    def elect(self, *roles):
        self.set_roles(*roles)
        wait_for(lambda: tuple(one.get("role") for one in self.c.instances("db").values()) == roles, what="the roles")


class ClientsTest(Group):
    def deploy_client(self):
        self.c.manifest("web", json.dumps({
            "service": "web", "release": "none", "place": {"hosts": ["host1"]}, "connect": {"db": "db"},
            "user": "root",
            "hooks": {"pre_deploy": ["sh", "-c", "echo {{connect.db.port}} >/opt/port; "
                                                 "curl -s 127.0.0.1:{{connect.db.port}} >/opt/hook"]},
            "run": ["sleep", "9999"]}))
        self.c.run("deploy", "web")
        return int(self.c.bed.exec(1, "cat /opt/port").stdout)

    def connect(self, peer, port, expected):
        self.enterContext(peer).settimeout(60)
        peer.connect(("127.0.0.1", port))
        self.ask(peer, expected)
        return peer

    def ask(self, peer, expected):
        peer.sendall(b"GET /stream HTTP/1.1\r\nHost: db.example.com\r\n\r\n")
        self.assertEqual(peer.recv(999)[-5:].decode(), expected)

    def test_links_routes_tunnels_and_commands_follow_the_primary(self):
        c = self.set_up()
        c.append("cluster.yaml", "ingress: {hosts: host1}\n")
        self.describe(user="root", route={"host": "db.example.com"}, hooks={"post_deploy": ["touch", "/opt/hook"]})
        c.run("deploy", "clusterctl-ingress")
        c.run("deploy", "db")
        link = self.deploy_client()
        self.assertEqual(c.bed.exec(1, "cat /opt/hook").stdout, "host3")
        self.assertTrue((c.bed.live_root(3) / "opt/hook").exists())
        self.assertEqual(c.json("run", "--inside", "db", "--", "true")["host"], "host3")
        tunnel = self.enterContext(c.start("-o", "json", "tunnel", "db"))
        self.addCleanup(interrupt, tunnel)
        port = json.loads(tunnel.stdout.readline())["port"]
        peers = [self.connect(c.bed.tcp_socket(1), link, "host3"), self.connect(socket.socket(), port, "host3")]
        visitor = self.connect(c.bed.tcp_socket(1), 80, "host3")

        self.elect("standby", "standby")
        c.run("run", "--inside", "db", "--", "true", check=77)
        c.run("tunnel", "db", check=77)
        self.elect("primary", "standby")
        for peer in peers:
            self.assertRaises(ConnectionResetError, peer.recv, 1)
        self.assertEqual(visitor.recv(1), b"")
        self.connect(c.bed.tcp_socket(1), link, "host2")
        self.connect(socket.socket(), port, "host2")
        self.assertEqual({fetch_plain(c.bed.addr(1), "db.example.com").body for _ in range(4)}, {b"host2"})

        self.set_roles("primary", "broken")
        wait_for(lambda: "instance" in c.problems("db"), what="the problem of the standby")
        c.run("restart", "db/0", "--yes", check=77)
        c.run("restart", "db/0", "--yes", "--allow-degraded")

    def test_a_busy_primary_keeps_its_clients_and_gets_new_ones(self):
        c = self.set_up()
        self.describe()
        c.run("deploy", "db")
        self.set_roles("standby", "busy")
        link = self.deploy_client()
        peer = self.connect(c.bed.tcp_socket(1), link, "host3")
        before = c.processes(1, "^[^ ]*clusterctl-shim[^ ]* supervise ")
        c.bed.exec(1, "kill", "-KILL", *map(str, before))
        delayed = c.bed.live_root(3) / "opt/roles/delayed"
        probes = len(delayed.read_text())
        wait_for(lambda: len(delayed.read_text()) > probes + 6, what="the probes of the next shim")
        self.ask(peer, "host3")
        self.connect(c.bed.tcp_socket(1), link, "host3")

    def test_the_key_is_added_and_removed(self):
        c = self.set_up()
        self.describe(primary=None, place={"hosts": ["host2"]})
        c.run("deploy", "db")
        self.deploy_client()
        self.describe()
        self.assertIn("web: its link is still pinned", c.text("apply", "db", "--yes"))
        c.run("apply", "web", "--yes")
        self.assertEqual(c.run("run", "web", "--", "curl", "-s", "127.0.0.1:{{connect.db.port}}").stdout, "host3")
        self.describe(primary=None)
        c.edit("web", '"db": "db"', '"db": {"service": "db", "instance": 1}')
        self.assertIn("links of web follow", c.text("apply", "db", "--yes", check=77))
        c.run("apply", "web", "--yes")
        c.run("apply", "db", "--yes")

    def test_containers_follow_without_a_quorum(self):
        c = self.set_up(containers=True)
        with open(f"{c.directory}/image.tar", "wb") as archive:
            archive.write(images.Image([images.layer(*(images.link(name, f"usr/{name}") for name in (
                "bin", "lib", "lib64")))], Env=["PATH=/usr/bin"]).saved())
        keys = {"image": True, "mounts": [{"host": "/usr", "inside": "/usr", "read_only": True},
                                          {"host": "/opt/roles", "inside": "/opt/roles"}]}
        c.bed.exec(1, "install -d -m 777 /opt/roles")
        self.describe(release=None, ports={"main": 7000}, **keys)
        c.manifest("web", json.dumps({
            "service": "web", "place": {"hosts": ["host1"]}, "connect": {"db": "db"}, **keys,
            "run": ["sh", "-c", "while sleep 0.2; do curl -s db:7000 >>/opt/roles/seen; done"]}))
        for service in "db", "web":
            c.run("deploy", service, "1", "--image", archive.name)
        seen = c.bed.live_root(1) / "opt/roles/seen"
        wait_for(lambda: seen.exists() and seen.read_text().count("host3") > 3, what="the first primary")
        self.assertEqual(seen.read_text().count("host2"), 0)
        c.bed.kill(3)
        c.bed.exec(2, "pkill", "-STOP", "-f", "^[^ ]*clusterctl-shim[^ ]* (anchor|supervise) ")
        self.set_roles("primary")
        wait_for(lambda: seen.read_text().endswith("host2"), what="the second primary")


class BackupsTest(Group):
    def setUp(self):
        self.set_up()
        self.describe(user="root", backup={"dump": ["cat", "/opt/rows"], "schedule": "@yearly", "load": [
            "sh", "-c", "! rm /opt/declines || exit 75; cat >/opt/rows; "
                        "test ! -e /opt/hangs || sleep 999; ! rm /opt/fails"]})
        self.c.text("deploy", "db")

    def rows(self, host):
        return self.c.bed.exec(host, "cat /opt/rows").stdout.strip()

    def test_a_new_primary_continues_the_backups_and_a_failed_restore_is_undone(self):
        c = self.c
        self.elect("primary", "standby")
        c.bed.exec(2, "echo second >/opt/rows")
        self.assertEqual([one["host"] for one in c.json("data", "backup", "db")["backups"]], ["host2"])
        c.bed.exec(2, "echo damaged >/opt/rows; touch /opt/fails")
        c.text("data", "restore", "db/0", "--yes", check=64)
        self.assertIn("loaded back", c.text("data", "restore", "db", "--yes", check=3))
        self.assertEqual(self.rows(2), "damaged")
        c.text("data", "restore", "db", "--yes")
        self.assertEqual(self.rows(2), "second")
        self.assertEqual([one["kind"] for one in c.snapshots("db")][:4], ["dump"] * 2 + ["before-restore"] * 2)

    def test_a_load_that_has_changed_nothing_is_not_undone(self):
        self.c.bed.exec(3, "touch /opt/declines; touch -d @0 /opt/rows")
        self.assertIn("has changed nothing", self.c.text("data", "restore", "db", "--yes", check=3))
        self.assertEqual((self.c.bed.live_root(3) / "opt/rows").stat().st_mtime, 0)
        self.c.text("data", "backup", "db")

    def test_all_members_have_lost_their_data(self):
        c = self.c

        def lose_data(*command):
            for host in 2, 3:
                c.bed.exec(host, "cd /opt/clusterctl/services/db/instances/*/data; touch table")
            c.run("restart", "db", "--yes")
            c.run(*command, "db", "--yes")
            for host in 2, 3:
                c.bed.exec(host, "rm -r /opt/clusterctl/services/db/instances/*/data")

        lose_data("stop")
        c.run("start", "db", "--without-data")
        self.assertIn("leave --if-lost out", c.text("data", "restore", "db", "--if-lost", "--yes", check=77))
        lose_data("retire", "--force")
        self.assertIn("data restore db --if-lost", c.text("deploy", "db", check=2))
        c.text("data", "restore", "db", "--if-lost", "--yes")
        self.assertEqual(len(c.endpoints("db")), 2)

    def test_half_a_restore_is_not_backed_up(self):
        c = self.c
        c.bed.exec(3, "echo newer >/opt/rows; touch /opt/hangs")
        with c.start("data", "restore", "db", "--yes") as restore:
            wait_for(lambda: self.rows(3) == "first", what="the load")
            self.elect("primary", "standby")
            self.assertIn("half loaded", restore.communicate()[0])
            self.assertEqual(restore.returncode, 5)
        advice = c.text("data", "backup", "db", check=77).split("'clusterctl ")[1].split("'")[0]
        c.text(*advice.split(), "--yes")
        self.assertEqual(self.rows(2), "newer")
        c.text("data", "backup", "db")
        self.assertIn("has passed the check", c.text("data", "verify", "db", check=77))

    def test_an_empty_group_gets_no_clients_before_its_restore(self):
        c = self.c
        c.bed.exec(1, "cd /opt/vault/demo; cp -a db copy")
        c.bed.exec(3, "echo empty >/opt/rows")
        with open(f"{c.inventory}/services/db.yaml") as manifest:
            c.manifest("copy", manifest.read().replace('"db"', '"copy"'))
        self.assertIn("data restore copy --if-lost", c.text("deploy", "copy", check=2))
        c.run("sync")
        c.run("restart", "copy", "--yes")
        self.assertEqual(c.registry_file(1)["services"].get("copy", {}).get("endpoints", []), [])
        advice = c.problems("copy")["data"]["next"][0]["command"].split()[1:]
        c.text(*advice, "--yes")
        self.assertEqual((self.rows(3), len(c.endpoints("copy"))), ("first", 2))
        self.assertIn("nothing to do", c.text(*advice, "--yes"))
        c.text("data", "backup", "copy")


if __name__ == "__main__":
    unittest.main()
