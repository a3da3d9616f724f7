"""A registry that answers 429."""

import http.server
import os
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from harness import CLUSTERCTL


class LimitedRegistry(http.server.BaseHTTPRequestHandler):
    def parse_request(self):
        return self.raw_requestline.startswith(b"GET") and super().parse_request()  # skopeo tries TLS first

    def do_GET(self):
        self.send_response(200 if self.path == "/v2/" else 429)
        if self.path != "/v2/":
            self.send_header("Retry-After", self.server.pauses.pop(0))
        self.end_headers()

    def log_message(self, *_):
        pass


class RateLimit(unittest.TestCase):
    def test_a_short_pause_is_announced_and_a_long_one_is_an_error(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), LimitedRegistry))
        server.pauses = ["1", "3600"]
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        registry = f"127.0.0.1:{server.server_port}"
        home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (home / "cluster.yaml").write_text("cluster: demo\nreleases: store\nhosts: {host1: {}}\n")
        (home / ".config/containers").mkdir(parents=True)
        (home / ".config/containers/registries.conf").write_text(
            f'[[registry]]\nlocation = "{registry}"\ninsecure = true\n')
        done = subprocess.run([CLUSTERCTL, "-i", home, "release", "add", "web", "1", "--image", f"{registry}/web:1"],
                              env={"PATH": os.environ["PATH"], "HOME": home}, capture_output=True, text=True)
        self.assertEqual((done.returncode, server.pauses), (1, []), done.stderr)
        self.assertRegex(done.stderr, rf"(?s)rate limit.*trying again.*rate limit.*skopeo login {registry}")


if __name__ == "__main__":
    unittest.main()
