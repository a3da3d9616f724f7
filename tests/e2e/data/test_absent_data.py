"""A stateful instance whose volume is missing waits for it."""

import unittest

from data_cluster import DataCluster
from harness import wait_for


class AbsentDataTest(DataCluster):
    HOSTS = 1

    def mount(self, service, below):
        target = f"/opt/clusterctl/services/{service}/instances/0/{below}"
        self.c.bed.exec(1, "sh", "-c", f"mkdir -p /opt/{service} {target} && mount --bind /opt/{service} {target}")

    def is_ready(self, service):
        return [one["state"] for one in self.c.instances(service, check=None).values()] == ["ready"]

    def test_the_volume_an_import_or_the_operator_ends_the_wait(self):
        c = self.c
        c.run("bootstrap")
        # A volume at the instance's directory also takes the generation's files along.
        volumes = {f"{end}-{name}": below for end in ("back", "restored", "lost")
                   for name, below in (("data", "data"), ("all", ""))}
        for service, below in volumes.items():
            self.mount(service, below)
            self.stateful(service)
            self.inside(service, "echo 1 >rows; ln -s /var/tmp tables")
        exported = self.piped("export", "back-data/0", "-y")
        self.assertIn(b"omits", exported.stderr)
        c.bed.kill(1)
        c.bed.boot(1)
        c.await_host(1)

        problems = {(one["service"], one["kind"]) for one in c.json("status", check=None)["problems"]}
        self.assertIn(("back-data", "data"), problems)
        self.assertEqual({service for service, _ in problems} & set(volumes), set(volumes))
        for name, below in (("data", "data"), ("all", "")):
            with self.subTest(name):
                for command in ("start", "apply", "deploy"):
                    self.assertIn("--without-data", str(c.run(command, f"lost-{name}", "-y", check=77)))
                self.piped("export", f"lost-{name}/0", "--live", check=77)
                self.assertNotEqual(c.run("run", f"lost-{name}", "--", "true", check=None).returncode, 0)
                c.run("start", f"lost-{name}", "--without-data", "-y")
                self.assertEqual(self.inside(f"lost-{name}", "ls"), "")

                self.piped("import", f"restored-{name}/0", "-y", given=exported.stdout)
                self.assertTrue(self.is_ready(f"restored-{name}"))

                self.mount(f"back-{name}", below)
                wait_for(lambda name=name: self.is_ready(f"back-{name}"), what="the start on the volume")
                for end in ("back", "restored"):
                    self.assertEqual(self.inside(f"{end}-{name}", "cat rows"), "1\n")
        c.run("sync")
        self.assertEqual(c.json("status")["problems"], [])


if __name__ == "__main__":
    unittest.main()
