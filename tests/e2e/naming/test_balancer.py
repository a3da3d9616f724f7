"""The balancer of clusterctl-naming.jar: its rules, and the client of docs/fleet.md under faults.

tests/unit/naming/balancer_test.cc tests the rules for C and C++.
"""

import re
import tempfile
import unittest
from pathlib import Path

from harness import TOP, SharedCluster, wait_for
from package_checks import output_of

SOURCES = Path(__file__).resolve().parent / "balancer"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
RATE = 20  # requests a second, as in Orders.java.in


def compile_java(source, classes):
    output_of("javac", *(f"-J{option}" for option in JAVA[1:]), "-sourcepath", f"{TOP}/java", "-d", classes, source)


class RulesTest(unittest.TestCase):
    def test_the_scenarios_hold_in_java(self):
        classes, source = self.enterContext(tempfile.TemporaryDirectory()), SOURCES / "Scenarios.java"
        compile_java(source, classes)
        names = re.findall(r"^    void (\w+)\(\)", source.read_text(), re.M)
        self.assertIn("equalInstancesGetEqualShares", names)
        self.assertEqual(output_of(*JAVA, "-cp", classes, "Scenarios", *names).split(), names)


class GuideClientTest(SharedCluster):
    """The client runs on host1. No master runs, so its list keeps the endpoints that have failed."""

    HOSTS = 4

    def deploy_client(self):
        snippet = re.search(r"^```java\n(.*?)^```$", Path(TOP, "docs/fleet.md").read_text(), re.M | re.S)[1]
        setup, request = re.split(r"// For each request.*", snippet)
        source, classes = Path(self.c.directory, "Orders.java"), Path(self.c.directory, "classes")
        source.write_text((SOURCES / "Orders.java.in").read_text().replace("@SETUP@", setup)
                          .replace("@REQUEST@", request))
        compile_java(source, classes)
        self.c.manifest("orders", f"""
            service: orders
            place: {{hosts: [host1]}}
            run: [sh, -c, 'exec {" ".join(JAVA)} -Xmx64m -cp "{{{{release_dir}}}}" Orders >>/flags/requests']
            """)
        self.c.bed.exec(1, "install -m 666 /dev/null /flags/requests")
        self.c.run("deploy", "orders", "1.0.0", "--from", str(classes))

    def requests(self):
        """One line for each finished request, with its attempts."""
        return (self.c.bed.live_root(1) / "flags/requests").read_text().split("\n")[:-1]

    def next_requests(self, seconds):
        start, count = len(self.requests()), seconds * RATE
        wait_for(lambda: len(self.requests()) >= start + count, seconds=seconds + 120, what=f"{count} requests")
        return self.requests()[start:start + count]

    def await_attempt(self, outcome, host):
        start, attempt = len(self.requests()), f"{outcome}@{self.c.bed.addr(host)}"
        wait_for(lambda: any(attempt in line.split() for line in self.requests()[start:]), what=attempt)

    def test_it_loses_no_request_through_an_upgrade_a_freeze_a_cut_and_a_power_loss(self):
        bed = self.c.bed
        self.deployed("quotes", place="{hosts: [host2, host3, host4]}")
        self.deploy_client()
        for host in 2, 3, 4:
            self.await_attempt("ok", host)

        self.c.release("quotes", "1.1.0")
        self.c.run("deploy", "quotes", "1.1.0")

        [pid] = [one["pid"] for one in self.c.instances("quotes").values() if one["host"] == "host2"]
        bed.exec(2, f"kill -STOP {pid}")
        self.await_attempt("timeout", 2)
        bed.exec(2, f"kill -CONT {pid}")
        self.await_attempt("ok", 2)

        bed.cut(1, 3)
        during_cut = self.next_requests(40)
        bed.heal(1, 3)
        waited = sum("timeout" in line for line in during_cut)
        print(f"{waited} of {len(during_cut)} requests waited for the timeout during the cut")
        self.assertTrue(0 < waited < 0.03 * len(during_cut), waited)
        self.await_attempt("ok", 3)

        bed.kill(4)
        self.assertIn(f"@{bed.addr(4)} ok@", "\n".join(self.next_requests(10)))

        self.assertEqual([line for line in self.requests() if " ok@" not in line], [])


if __name__ == "__main__":
    unittest.main()
