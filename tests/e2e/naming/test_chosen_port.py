"""`connect.NAME.local_port`, and one template for processes with different links."""

import json
import unittest

from harness import SharedCluster, wait_for


class ChosenPort(SharedCluster):
    HOSTS = 1

    def client(self, service: str, target: str) -> None:
        self.c.manifest(service, f"""
            service: {service}
            place: {{hosts: [host1], per_host: 2}}
            release: none
            run: [sleep, 1d]
            connect: {{solver: {{service: {target}, local_port: 9981}}}}
            upgrade: {{observe: 0s}}
            """)

    def answer(self) -> str:
        done = self.c.bed.exec(1, "curl -s --noproxy '*' http://127.0.0.1:9981/", check=False)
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
