"""Logins that wait for a person, and servers that turn a client away. Both engines are tested."""

import socketserver
import subprocess
import threading
import unittest

from transport_case import LOGIN, Case, wait_for

TIMEOUT = 5  # seconds to connect, which the person exceeds


class PenalizingServer(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(b"Not allowed at this time\r\n")
        self.request.recv(1000)


class Logins(Case):
    def test_an_agent_that_asks_for_confirmation(self):
        person, socket = self.dir / "askpass", self.dir / "agent"
        person.write_text(f"#!/bin/sh\nsleep {TIMEOUT + 1}\n")
        person.chmod(0o755)
        agent = self.enterContext(subprocess.Popen(["ssh-agent", "-D", "-a", socket], stdout=subprocess.DEVNULL,
                                                   env=self.env(SSH_ASKPASS=person, SSH_ASKPASS_REQUIRE="force")))
        self.addCleanup(agent.kill)
        wait_for(lambda: subprocess.run(["ssh-add", "-c", self.key], env=self.env(SSH_AUTH_SOCK=socket),
                                        capture_output=True).returncode == 0, "the agent")
        self.ok("connect", identity=None, env={"SSH_AUTH_SOCK": socket}, connect_timeout=TIMEOUT * 1000)

    def test_a_server_that_waits_for_a_visit_to_its_link(self):
        link, banner = "https://login.example.test/a/1", self.dir / "banner"
        sshd = self.another_sshd(config=(
            f"Banner {banner}\nAuthorizedKeysFile none\nAuthorizedKeysCommandUser {LOGIN}\n"
            f'AuthorizedKeysCommand /bin/sh -c "sleep {TIMEOUT + 1}; cat {self.key}.pub"'))
        self.known.write_text(sshd.known_line())
        banner.write_text(f"To authenticate, visit: {link}\n")
        self.assertIn(link, self.ok("connect", port=sshd.port, connect_timeout=TIMEOUT * 1000)["notices"][0])
        banner.write_text("Welcome\n")
        self.assertIn("in time", self.refused("connect", port=sshd.port, connect_timeout=1000)["message"])

    def test_a_penalty_is_named(self):
        server = self.enterContext(socketserver.TCPServer(("127.0.0.1", 0), PenalizingServer))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        message = self.refused("connect", port=server.server_address[1], connect_timeout=60000)["message"]
        self.assertIn("PerSourcePenaltyExemptList", message)

    def test_only_post_quantum_key_exchange(self):
        sshd = self.another_sshd(config="KexAlgorithms sntrup761x25519-sha512@openssh.com")
        (self.home / ".ssh/config").write_text("KexAlgorithms curve25519-sha256\n")
        self.assertIn("Add curve25519-sha256 to KexAlgorithms", self.refused("connect", port=sshd.port)["message"])


class OpenSshLogins(Logins):
    ENGINE = "openssh"


if __name__ == "__main__":
    unittest.main()
