"""`connect.NAME.local_port`, and one template for processes with different links."""

import json
import unittest

from harness import SharedCluster, wait_for


class ChosenPort(SharedCluster):
    HOSTS = 1

    def client(self, service: str, target: str, port: int = 9981) -> None:
        self.c.manifest(service, f"""
            service: {service}
            place: {{hosts: [host1], per_host: 2}}
            release: none
            run: [sleep, 1d]
            connect: {{solver: {{service: {target}, local_port: {port}}}}}
            upgrade: {{observe: 0s}}
            """)

    def answer(self, port: int = 9981) -> str:
        done = self.c.bed.exec(1, f"curl -s --noproxy '*' http://127.0.0.1:{port}/", check=False)
        return json.loads(done.stdout or "{}").get("version", "")

    def test_the_port_follows_edits_and_belongs_to_one_service(self) -> None:
        for service in "old", "new":
            self.deployed(service, service, place="{hosts: [host1]}")
        self.client("client", "old")
        self.c.run("deploy", "client")
        self.assertEqual(self.answer(), "old")
        self.client("client", "new")
        self.c.run("apply", "client", "--yes")
        self.assertEqual(self.answer(), "new")
        self.assertNotIn("links", self.c.run("plan", "client").stdout)
        self.c.run("rollback", "client", "--yes")
        self.assertEqual(self.answer(), "old")
        self.c.kill_shim(1)
        self.c.run("bootstrap")
        wait_for(lambda: self.answer() == "old", what="the link of the next shim")

        self.client("rival", "new")
        self.c.manifest("server", "service: server\nplace: {hosts: [host1]}\nrelease: none\nrun: [sleep, 1d]\n"
                                  "ports: {main: 9981}\n")
        for service in "rival", "server":
            refused = self.c.run("deploy", service, check=65)
            self.assertIn("port 9981 on host1, and the link client.solver has it", refused.stdout + refused.stderr)
        self.assertEqual(self.answer(), "old")

    def test_pre_deploy_never_reaches_the_target_from_before_an_edit(self) -> None:
        def write(target: str) -> None:
            self.c.manifest("migrated", f"""
                service: migrated
                place: {{hosts: [host1]}}
                run: [bin/run]
                hooks: {{pre_deploy: [bin/migrate]}}
                connect: {{db: {{service: {target}, local_port: 9982}}}}
                upgrade: {{observe: 0s}}
                """)

        for service in "db-a", "db-b":
            self.deployed(service, service, place="{hosts: [host1]}")
        write("db-a")
        for version in "1", "2":
            self.c.release("migrated", version, {
                "bin/run": f"#!/bin/sh\nexec sleep {version}d\n",
                "bin/migrate": "#!/bin/sh\nexec curl -s --noproxy '*' http://127.0.0.1:9982/\n"})
        self.c.run("deploy", "migrated", "1")
        write("db-b")
        refused = self.c.run("deploy", "migrated", "2", check=3)
        self.assertIn("still leads to its old target, db-a; apply the edit first", refused.stdout + refused.stderr)
        self.c.run("apply", "migrated", "--yes")
        done = self.c.run("deploy", "migrated", "2")
        self.assertIn('"db-b"', done.stdout + done.stderr)

    def test_the_processes_of_an_application_share_the_port(self) -> None:
        def write(target: str, processes: str = "web: {}, worker: {}") -> None:
            self.c.manifest("pair", f"""
                service: pair
                place: {{hosts: [host1]}}
                release: none
                run: [sleep, 1d]
                connect: {{db: {{service: {target}, local_port: 9983}}}}
                upgrade: {{observe: 0s}}
                processes: {{{processes}}}
                """)

        for service in "first", "second":
            self.deployed(service, service, place="{hosts: [host1]}")
        write("first", "web: {}, worker: {connect: {db: {service: second, local_port: 9983}}}")
        self.assertIn("processes share a local_port only if", self.c.run("deploy", "pair", check=65).stderr)
        write("first")
        self.assertNotIn("side by side", self.c.run("deploy", "pair").stderr)
        self.assertEqual(self.answer(9983), "first")
        for process in "pair-web", "pair-worker":
            self.assertIn(f"{process}.db at 127.0.0.1:9983", self.c.run("status", process).stdout)
        write("second")
        self.c.run("apply", "pair", "--yes")
        self.assertEqual(self.answer(9983), "second")
        self.c.run("rollback", "pair", "--yes")
        self.assertEqual(self.answer(9983), "first")
        write("first", "worker: {}")
        self.c.run("apply", "pair", "--yes")
        self.assertEqual(self.answer(9983), "first")

    def test_doctor_says_how_to_escape_a_foreign_listener(self) -> None:
        self.deployed("wanted", "wanted", place="{hosts: [host1]}")
        self.client("blocked", "wanted", 9984)
        self.c.run("deploy", "blocked")
        self.c.kill_shim(1)
        self.c.bed.exec(1, "setsid python3 -m http.server -b 127.0.0.1 9984 </dev/null >/dev/null 2>&1 &")
        wait_for(lambda: self.c.bed.exec(1, "curl -s --noproxy '*' http://127.0.0.1:9984/", check=False).stdout,
                 what="the foreign listener")
        self.c.run("bootstrap")
        self.assertIn("edit `local_port`", " ".join(self.c.run("doctor", check=None).stdout.split()))
        self.client("blocked", "wanted", 9985)
        self.c.run("apply", "blocked", "--yes")
        self.assertEqual(self.answer(9985), "wanted")

    def test_a_section_on_a_link_that_a_process_lacks_is_empty(self) -> None:
        self.deployed("db", place="{hosts: [host1]}")
        self.c.template("both", "{{#connect.db}}db={{host}}{{/connect.db}}{{^connect.db}}alone{{/connect.db}}\n")
        self.c.manifest("shop", """
            service: shop
            place: {hosts: [host1]}
            release: none
            run: [sleep, 1d]
            config: [{template: both, path: conf}]
            processes: {web: {connect: {db: db}}, worker: {connect: {other: db}}, idle: {}}
            """)
        for process, text in ("web", "db=127.0.0.1"), ("worker", "alone"), ("idle", "alone"):
            self.assertIn(text, self.c.run("render", "--sample", f"shop-{process}").stdout)


if __name__ == "__main__":
    unittest.main()
