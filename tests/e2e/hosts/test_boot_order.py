"""After a boot, an instance waits for its dependencies on the same host."""

import unittest
from pathlib import Path

from harness import SharedCluster, wait_for


class BootOrder(SharedCluster):
    HOSTS = 1

    def deploy(self, service: str, keys: str) -> None:
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrelease: none\nrun: [sleep, 1d]\n"
                                 f"upgrade: {{observe: 0s}}\n{keys}\n")
        self.c.run("deploy", service)

    def status(self, service: str) -> dict:
        return self.c.instances(service, check=None).get(f"{service}/0", {})

    def await_ready(self, service: str) -> None:
        wait_for(lambda: self.status(service).get("state") == "ready", what=service)

    def test_each_end_of_the_wait(self) -> None:
        c = self.c
        for service in "db", "slow":
            self.deploy(service, "health: {ready: {exec: [test, '!', -e, /var/cold]}, start_timeout: %s}"
                        % ("1h" if service == "db" else "8s"))
        for service, needs in ("web", "db"), ("front", "web"), ("asked", "db"), ("impatient", "slow"):
            self.deploy(service, f"depends_on: [{needs}]")
        c.bed.exec(1, "touch /var/cold")
        c.bed.shutdown(1)
        c.bed.boot(1)
        c.await_host(1)
        # The note also names the last exit, if the shutdown's signal reached the process before the shim.
        notes = "waits for db/0 after the boot", "waits for db/0 after the boot; last signal 15 (TERM)"
        wait_for(lambda: self.status("web").get("note") in notes, what="the wait")
        self.assertIn("waits for web/0", c.run("status", "front", check=None).stdout)

        self.await_ready("impatient")
        self.assertIn("waits no longer for slow/0", c.run("events", "impatient").stdout)
        c.run("start", "asked")

        c.kill_shim(1)
        c.run("bootstrap")
        wait_for(lambda: "waits for db/0" in self.status("web").get("note", ""), what="the wait of the next shim")
        Path(c.bed.live_root(1), "var/cold").unlink()
        self.await_ready("front")
        ready = [one["service"] for one in c.events()
                 if one["kind"] == "ready" and one["service"] in ("db", "web", "front")]
        self.assertEqual(ready[3:], ["db", "web", "front"])


if __name__ == "__main__":
    unittest.main()
