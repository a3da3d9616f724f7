"""The leader's alerts, sent to receivers on loopback."""

import json
import subprocess
import unittest
from pathlib import Path

from alert_receiver import Receiver
from failover_case import FAILOVER, FailureCase


class LeaderAlertTest(FailureCase):
    def test_alerts_survive_the_leader_and_a_hanging_receiver_delays_no_other(self):
        receiver, hanging = self.enterContext(Receiver()), self.enterContext(Receiver())
        hanging.status = None
        secret = Path(self.c.directory, "hook")
        secret.write_text("private-path")
        self.cluster_yaml += f"""
secrets: {{hook: {{file: {secret}}}}}
alerts:
  - {{on: [crash, host-down, failover], webhook: "{receiver.url}/{{{{secret.hook}}}}"}}
"""
        self.deploy("web", [1, 3, 2], count=2, more=FAILOVER)
        self.deploy("fixed", [2, 3])
        self.c.run("alerts", "test")
        secret.unlink()  # a master never reads the source
        path = Path(self.c.inventory, "cluster.yaml")
        rule = f"  - {{on: [crash], webhook: '{hanging.url}'}}\n"
        path.write_text(path.read_text().replace("alerts:\n", "alerts:\n" + rule))

        first = self.master()
        receiver.status = 503
        self.c.bed.exec(1, "kill", "-KILL", *map(str, self.servers(1, "web")))
        refused = receiver.await_alert("crash", answered=503)
        hanging.await_alert("crash", answered=None)
        first.close()
        receiver.status = 200
        second = self.master("second")
        self.assertEqual(receiver.await_alert("crash")["id"], refused["id"])

        self.c.bed.kill(3)
        down = receiver.await_alert("host-down")
        self.assertIn("clusterctl migrate fixed --from host3", down["text"])
        self.assertEqual(receiver.await_alert("failover")["text"], "web/1 failed over from host3 to host2")
        self.assertIn(down["id"], [one["id"] for one in self.c.json("alerts")["alerts"]])
        self.c.bed.boot(3)
        self.assertEqual(receiver.await_alert("host-down", "resolved")["id"], down["id"])
        self.assertEqual({path for path, _, _ in receiver.requests}, {"/private-path"})
        self.assertNotIn("private-path", second.log() + self.c.run("registry", "show", "alerts").stdout)


class MoveAlertTest(FailureCase):
    HOSTS = 2

    def test_a_move_after_a_crash_loop_sends_the_failover_alert(self):
        receiver = self.enterContext(Receiver())
        self.c.append("cluster.yaml", "groups: {pool: [host1, host2]}\nserve: {down_after: 1m}\n"
                                      f"alerts: [{{on: [failover], webhook: '{receiver.url}'}}]\n")
        self.c.manifest("web", json.dumps({
            "service": "web", "place": {"group": "pool", "count": 2}, "run": ["bin/program"], "failover": True,
            "restart": {"backoff": "100ms..100ms", "limit": "2 in 10m"}, "upgrade": {"drain": "0s", "observe": "0s"}}))
        self.c.release("web", "1", {"bin/program": "#!/bin/sh\nuntil [ -e /opt/broken ]; do sleep 0.2; done; exit 1\n"})
        self.c.run("deploy", "web", "1")
        [moved] = [name for name, one in self.c.instances("web").items() if one["host"] == "host2"]
        self.master()

        self.c.bed.exec(2, "touch", "/opt/broken")
        alert = receiver.await_alert("failover")
        self.assertEqual((alert["host"], alert["service"], alert["text"]),
                         ("host2", "web", f"{moved}: failed over to host1, because it kept failing on host2"))


class AlertCommandTest(FailureCase):
    HOSTS = 1

    def test_each_kind_of_target_is_tested_and_certificates_are_verified(self):
        directory = Path(self.c.directory)
        pem = directory / "receiver.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=receiver", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", pem, "-out", pem],
                       check=True, capture_output=True)
        receiver = self.enterContext(Receiver(pem))
        sendmail = directory / "sendmail"
        sendmail.write_text(f'#!/bin/sh\n{{ echo "$@"; cat; }} >{directory}/mail\n')
        sendmail.chmod(0o755)
        self.c.append("cluster.yaml", f"""
alerts:
  - {{on: [crash], webhook: {{url: "{receiver.url}/trusted", ca: {pem}}}}}
  - {{on: [crash], webhook: "{receiver.url}/untrusted"}}
  - {{on: [crash], exec: [/usr/bin/tee, {directory}/fed]}}
  - {{on: [crash], email: {{to: ops@example.com, sendmail: {sendmail}}}}}
""")
        errors = [one["error"] for one in self.c.json("alerts", "test", check=2)["targets"] if one["error"]]
        self.assertEqual(len(errors), 1)
        self.assertIn("certificate", errors[0])
        self.assertEqual([path for path, _, _ in receiver.requests], ["/trusted"])
        self.assertIn("[demo] test: a test by", json.loads((directory / "fed").read_text())["text"])
        self.assertIn("-i -- ops@example.com\nTo: ops@example.com\nSubject: [demo] test\n",
                      (directory / "mail").read_text())

    def test_silences_are_added_listed_and_ended(self):
        self.c.run("bootstrap")
        for wrong, code in (["soon"], 64), (["1h", "--event", "fire"], 64), (["1h", "--host", "host9"], 65):
            self.c.run("alerts", "silence", *wrong, check=code)
        added = self.c.json("alerts", "silence", "1h", "--host", "host1", "--reason", "new disk")
        self.assertRegex(self.c.run("alerts").stdout, f"{added['id']} .* host1 .* new disk")
        self.c.run("alerts", "unsilence", added["id"])
        self.assertEqual(self.c.json("alerts")["silences"], [])
        self.assertIn("there is no silence", self.c.run("alerts", "unsilence", added["id"], check=None).stderr)


if __name__ == "__main__":
    unittest.main()
