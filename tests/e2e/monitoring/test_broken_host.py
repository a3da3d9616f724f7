"""What is broken on a host, or about to expire, is a problem in `status`. Data can leave a broken disk."""

import datetime
import http.server
import shutil
import subprocess
import threading
import unittest
from pathlib import Path

from alert_receiver import Receiver
from data_cluster import DataCluster
from harness import SharedCluster, wait_for
from serve_harness import Master


def problems(cluster):
    return {one["id"]: one for one in cluster.json("status")["problems"]}


class BrokenDiskTest(DataCluster):
    HOSTS = 2

    def make_read_only(self, path):
        self.c.bed.exec(1, f"mount --bind {path} {path} && mount -o remount,ro,bind {path}")
        self.addCleanup(self.c.bed.exec, 1, "umount", path)

    def test_a_disk_that_takes_no_write_is_critical(self):
        self.c.run("bootstrap")
        self.make_read_only("/opt/clusterctl/shim")
        problem = problems(self.c)["disk/host1//"]
        self.assertEqual(problem["severity"], "critical")
        self.assertIn("Read-only file system", problem["text"])

    def test_an_export_writes_nothing_and_a_move_names_it(self):
        self.stateful("db")
        self.inside("db", "echo precious >rows")
        self.make_read_only("/opt/clusterctl/services/db")
        refusal = self.c.run("migrate", "db/0", "--to", "host2", check=77).stderr
        for advice in "data export db/0", "--without-data", "data import db/0":
            self.assertIn(advice, refusal)
        archive = self.piped("export", "db/0", "--yes").stdout
        files = subprocess.run(["tar", "--zstd", "-xO"], input=archive, capture_output=True, check=True).stdout
        self.assertIn(b"precious", files)

    def test_the_removed_data_of_a_running_instance_is_critical(self):
        self.stateful("store")
        self.assertNotIn("shim/host1//", problems(self.c))
        shutil.rmtree(self.c.live_path(1, "services/store/instances/0/data"))
        problem = problems(self.c)["shim/host1//"]
        self.assertEqual(problem["severity"], "critical")
        self.assertIn("store/0", problem["text"])


class UnknownCheck(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 14\r\n\r\nOK (not found)")


class InventoryCase(SharedCluster):
    HOSTS = 1

    def configure(self, text):
        path = Path(self.c.inventory, "cluster.yaml")
        self.addCleanup(path.write_text, path.read_text())
        self.c.append("cluster.yaml", text)


class ExpiryTest(InventoryCase):
    def certificate(self, begin, end):
        """Writes a self-signed master.pem, whose dates are in the notation of `date`."""
        Path(self.c.inventory, "ca.cnf").write_text(
            "[ca]\ndefault_ca=c\n[c]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\n"
            "policy=p\n[p]\ncommonName=supplied\n")
        subprocess.run(
            ": >index && openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test "
            "-keyout master.key -out request && openssl ca -batch -notext -config ca.cnf -selfsign "
            f"-keyfile master.key -in request -out master.pem -startdate $(date -ud '{begin}' +%y%m%d%H%M%SZ) "
            f"-enddate $(date -ud '{end}' +%y%m%d%H%M%SZ)",
            shell=True, cwd=self.c.inventory, check=True, capture_output=True)

    def test_the_masters_certificate_warns_before_its_end_and_is_refused_after_it(self):
        self.c.run("bootstrap")
        self.configure("serve: {listen: '0.0.0.0:8470', tls: {cert: master.pem, key: master.key}}\n")
        self.certificate("-1 year", "+1 year")
        self.assertNotIn("expiry///serve.tls", problems(self.c))
        self.certificate("-1 year", "+1 day")
        self.assertEqual(problems(self.c)["expiry///serve.tls"]["severity"], "warning")
        self.certificate("-1 year", "-1 day")
        self.assertEqual(problems(self.c)["expiry///serve.tls"]["severity"], "critical")
        self.assertIn("serve.tls expired", self.c.run("serve", "--install", check=65).stderr)

    def test_the_last_signer_expires(self):
        self.c.run("bootstrap")
        key = Path(self.c.directory, "signer")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        self.configure("sign_off: {required: true, allowed_signers: signers}\n")
        for days, severity in (90, None), (10, "warning"), (-10, "critical"):
            end = datetime.date.today() + datetime.timedelta(days)
            self.c.write("signers", f'ann valid-before="{end:%Y%m%d}" {key.with_suffix(".pub").read_text()}')
            self.assertEqual(problems(self.c).get("expiry///sign_off", {}).get("severity"), severity)


class AlertTargetTest(InventoryCase):
    def test_the_ping_of_an_unknown_check_fails(self):
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), UnknownCheck))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.c.run("bootstrap")
        self.configure(f"alerts: [{{on: [heartbeat], webhook: 'http://127.0.0.1:{server.server_port}/check'}}]\n")
        done = self.c.run("alerts", "test", check=2)
        self.assertIn("no check with this URL", done.stdout + done.stderr)

    def test_a_deploy_stores_the_secret_of_a_webhook_and_never_fails_for_it(self):
        receiver = self.enterContext(Receiver())
        secret = Path(self.c.directory, "hook")
        self.configure(f"secrets: {{hook: {{file: {secret}}}}}\n"
                       f"alerts: [{{on: [heartbeat], webhook: '{receiver.url}/{{{{secret.hook}}}}'}}]\n")
        self.deployed("web", "1", place="{hosts: [host1]}")
        secret.write_text("private-path")
        self.deployed("web", "2", place="{hosts: [host1]}")
        secret.unlink()
        with Master(self.c):
            self.assertEqual(wait_for(lambda: receiver.requests, what="a heartbeat")[0][0], "/private-path")


if __name__ == "__main__":
    unittest.main()
