"""What `status` says about an instance's last exit after its host has rebooted."""

import re
import unittest
from pathlib import Path

from harness import Cluster, namespaces_permitted, wait_for
from host_shutdown import EXEC_STOP


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class HostShutdownTest(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(1))
        self.c.manifest("web", "service: web\nplace: {hosts: [host1]}\nrun: [bin/server]\n")
        self.c.release("web", "1.0", {"bin/server": "#!/bin/sh\nexec sleep 100000\n"})
        self.c.run("deploy", "web", "1.0")
        # `status` shows the last exit of a running instance only if it has restarts.
        self.c.bed.exec(1, "kill", "-KILL", str(self.c.instances()["web/0"]["pid"]))
        self.note()

    def note(self):
        """Waits until the restarted instance is ready, and its process is in the state file."""
        def ready():
            status = self.c.json("status", check=None).get("instances")
            return status and (status[0]["state"], status[0]["restarts"]) == ("ready", 1) and status[0]
        status = wait_for(ready, what="the instance")
        state = Path(self.c.root_path(1, "shim/state/state.json"))
        wait_for(lambda: re.search(rf'"process":{{[^}}]*"pid":{status["pid"]}\b', state.read_text()), what="the state")
        return status["note"]

    def power_cycle(self):
        self.c.bed.kill(1)
        self.c.bed.boot(1)
        self.c.await_host(1)

    def reboot(self):
        self.c.bed.exec(1, "sh", "-ec", EXEC_STOP)
        self.power_cycle()

    def test_the_shutdown_of_an_adopted_process_is_named(self):
        # The next shim is not the service's parent. Older kernels may not give it the exit status.
        self.c.kill_shim(1)
        self.c.run("bootstrap")
        self.reboot()
        self.assertRegex(self.note(), r"^last (a stop|signal 15 \(TERM\)), by the shim: host shutdown$")

    def test_a_power_loss_is_not_a_shutdown(self):
        self.power_cycle()
        self.assertEqual(self.note(), "last signal 9 (KILL)")
        self.reboot()
        self.assertEqual(self.note(), "last signal 15 (TERM), by the shim: host shutdown")
        self.power_cycle()
        self.assertEqual(self.note(), "")


if __name__ == "__main__":
    unittest.main()
