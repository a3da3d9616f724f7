"""An outage reaches a pager: Debian's Prometheus and Alertmanager, and a mock of PagerDuty on loopback."""

import base64
import json
import re
import subprocess
import unittest
import urllib.request
from pathlib import Path

import yaml
from alert_receiver import Receiver
from failover_case import FAILOVER, FailureCase
from harness import Cluster, wait_for
from reserved_port import reserved_port
from serve_harness import Master

EXAMPLES = Path(__file__).resolve().parents[3] / "examples" / "monitoring"


def fetch(port, path):
    """None while the server does not answer."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{port}{path}", timeout=30) as reply:
            return json.load(reply)
    except OSError:
        return None


class PrometheusTest(FailureCase):
    HOSTS = 1

    def start(self, *command):
        process = subprocess.Popen(command, cwd=self.c.directory, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def start_prometheus(self, masters, alertmanager):
        """With the shipped files, but with other targets and shorter times."""
        top = Path(self.c.directory)
        (top / "alerts.yml").write_text(re.sub(r"for: 1m", "for: 2s", (EXAMPLES / "alerts.yml").read_text()))
        config = yaml.safe_load((EXAMPLES / "prometheus.yml").read_text())
        config["scrape_configs"] = [
            {**config["scrape_configs"][0], "job_name": f"clusterctl-{cluster}",
             "authorization": {"credentials": own[0].token("read")},
             "static_configs": [{"targets": [f"127.0.0.1:{one.port}" for one in own], "labels": {"cluster": cluster}}]}
            for cluster, own in masters.items()]
        config["global"] = {"scrape_interval": "2s", "evaluation_interval": "1s"}
        config["alerting"] = {"alertmanagers": [{"static_configs": [{"targets": [f"127.0.0.1:{alertmanager}"]}]}]}
        (top / "prometheus.yml").write_text(json.dumps(config))
        self.start("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                   "--web.listen-address=127.0.0.1:0", "--rules.alert.resend-delay=2s")

    def test_an_outage_fires_and_ends_by_the_rules_and_by_the_webhook(self):
        top, port = Path(self.c.directory), reserved_port()
        (top / "alertmanager.yml").write_text("route: {receiver: nobody}\nreceivers: [{name: nobody}]\n")
        self.start("prometheus-alertmanager", "--config.file=alertmanager.yml", "--storage.path=am",
                   "--cluster.listen-address=", f"--web.listen-address=127.0.0.1:{port}")
        pem = top / "master.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=master", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", top / "key.pem",
                        "-out", pem], check=True, capture_output=True)
        staging = self.enterContext(Cluster(1, cluster="staging"))
        for cluster in self.c, staging:
            cluster.append("cluster.yaml",
                           f"alerts: [{{on: [problem], webhook: 'http://127.0.0.1:{port}/api/v2/alerts'}}]\n")
            cluster.web("web", place="{hosts: [host1]}")
            cluster.release("web", "1.0.0")
            cluster.run("deploy", "web", "1.0.0")

        def master(cluster, name):
            return self.enterContext(
                Master(cluster, "--name", name, "--tls-cert", pem, "--tls-key", top / "key.pem", ca_file=pem))

        def await_firing(*wanted):
            def firing():
                return [tuple(one["labels"].get(key) for key in ("alertname", "cluster", "service", "severity"))
                        for one in fetch(port, "/api/v2/alerts") or []]

            wait_for(lambda: sorted(firing()) == list(wanted), seconds=120, what=f"the alerts {wanted}")

        first = master(self.c, "first")
        first.await_leader()
        second, other = master(self.c, "second"), master(staging, "other")
        self.start_prometheus({"demo": [first, second], "staging": [other]}, port)
        self.c.run("drain", "web/0", "--yes", "--allow-degraded")
        outage = ("ClusterctlServiceDown", "demo", "web", "critical"), ("problem", "demo", "web", "critical")
        await_firing(*outage)
        first.close()
        second.await_leader()
        await_firing(*outage)
        self.c.run("undrain", "web/0")
        await_firing()
        second.close()
        await_firing(("ClusterctlNoLeader", "demo", None, "critical"))


class PagerDutyTest(FailureCase):
    HOSTS = 1

    def test_one_trigger_one_resolve_and_heartbeats_without_a_leaked_key(self):
        pager, switch = self.enterContext(Receiver()), self.enterContext(Receiver())
        self.cluster_yaml += f"""
secrets: {{key: {{command: [echo, routing-key-1234]}}}}
alerts:
  - {{on: [problem], webhook: {{url: "{pager.url}/v2/enqueue", routing_key: "{{{{secret.key}}}}"}}}}
  - {{on: [heartbeat], webhook: "{switch.url.replace('//', '//ops:pass%2Fword@')}/ping"}}
"""
        self.deploy("web", [1])
        self.c.run("alerts", "test")
        self.assertEqual([event["event_action"] for _, _, event in pager.requests], ["trigger", "resolve"])
        basic = base64.b64encode(b"ops:pass/word").decode()
        self.assertEqual(switch.authorization, f"Basic {basic}")
        pager.requests.clear()

        pager.status = switch.status = 400
        first = self.master()
        self.c.run("drain", "web/0", "--yes", "--allow-degraded")
        wait_for(lambda: len(pager.requests) > 1 and "undelivered" in json.dumps(first.get("problems")),
                 what="the refusals as a problem")
        shown = first.log() + json.dumps([first.get(path) for path in ("overview", "alerts")]) + "".join(
            self.c.run(*command, check=None).stdout
            for command in (["status"], ["plan", "web"], ["events"], ["registry", "show", "alerts"]))
        self.assertIn("key (secret)", shown)
        self.assertNotRegex(shown, f"routing-key-1234|pass/word|pass%2Fword|{basic}")
        first.close()

        pager.status = switch.status = 202
        self.master("second")
        self.assertIn("second leads", switch.await_alert("heartbeat", answered=202)["text"])

        def accepted():
            return [event for _, status, event in list(pager.requests)
                    if status == 202 and "service-down" in event["dedup_key"]]

        payload = wait_for(accepted, what="the trigger")[0]["payload"]
        self.assertEqual((payload["severity"], payload["component"]), ("critical", "web"))
        self.c.run("undrain", "web/0")
        wait_for(lambda: len(accepted()) > 1, what="the resolve")
        self.assertEqual([(event["event_action"], event["routing_key"]) for event in accepted()],
                         [("trigger", "routing-key-1234"), ("resolve", "routing-key-1234")])
        self.assertEqual(len({event["dedup_key"] for event in accepted()}), 1)

    def test_a_secret_in_a_program_s_arguments_gets_a_warning(self):
        self.c.append("cluster.yaml", 'alerts: [{on: [problem], exec: [/bin/true, "{{secret.key}}"]}]\n')
        done = self.c.run("validate")
        self.assertRegex(done.stdout + done.stderr, "(?s)literal text.*only `webhook` takes secrets")


class ObstacleTest(FailureCase):
    HOSTS = 2

    def problems(self, check=None):
        return {one["kind"]: one for one in self.c.json("status", check=check)["problems"]}

    def test_a_failed_failover_says_why(self):
        receiver = self.enterContext(Receiver())
        self.cluster_yaml += f"registry: {{hosts: [host1]}}\nalerts: [{{on: [host-down], webhook: '{receiver.url}'}}]\n"
        self.deploy("web", [2], more=FAILOVER)
        self.master()
        self.c.bed.kill(2)
        failed = "web/0: failover has failed, and is being retried: no other host"
        wait_for(lambda: failed in json.dumps(receiver.requests), what="the corrected alert")
        wait_for(lambda: failed in str(self.problems().get("host")), what="the note in status")
        self.assertNotIn("is due", self.c.run("-o", "json", "status", check=4).stdout)

    def test_a_spec_that_the_leader_cannot_read_is_a_problem(self):
        self.deploy("web", [1, 2], count=1, more=FAILOVER)
        self.c.edit("web", "after: 4s", "after: 5s")
        for host in 1, 2:
            self.c.bed.exec(host, "sh", "-ec", "find /opt/clusterctl -path '*/specs/*' -type f -delete")
        self.master()
        problem = wait_for(lambda: self.problems().get("failover"), what="the problem")
        self.assertIn("cannot read its deployed spec", problem["text"])
        self.c.run(*problem["next"][0]["command"].split()[1:])
        wait_for(lambda: not self.problems(), what="its end")

    def test_a_host_that_cannot_be_staged_is_a_problem(self):
        self.deploy("web", [1, 2], count=1, more=FAILOVER)
        directory = "/opt/clusterctl/services/web"
        self.c.bed.exec(2, "sh", "-ec", f"rm -r {directory}; touch {directory}")
        master = self.master()
        [problem] = wait_for(lambda: master.get("problems")["problems"], seconds=120, what="the problem")
        self.assertEqual(problem["id"], "failover/host2/web/")
        self.c.bed.exec(2, "rm", directory)
        wait_for(lambda: not master.get("problems")["problems"], seconds=120, what="its end")

    def test_an_endpoint_with_an_old_address_is_a_problem(self):
        self.deploy("web", [1])
        path = Path(self.c.inventory, "cluster.yaml")
        inventory = yaml.safe_load(path.read_text())
        inventory["hosts"]["host1"]["advertise"] = "127.0.0.9"
        path.write_text(json.dumps(inventory))
        self.assertIn("old address, and not to 127.0.0.9", self.problems(check=0)["difference"]["text"])


if __name__ == "__main__":
    unittest.main()
