"""Logins that wait for a person, and servers that turn a client away. Both engines are tested."""

import contextlib
import socketserver
import subprocess
import threading
import unittest

from transport_case import LOGIN, Case, keygen, wait_for

TIMEOUT = 5  # seconds to connect, which the person exceeds


class PenalizingServer(socketserver.BaseRequestHandler):
    def handle(self):
        self.request.sendall(b"Not allowed at this time\r\n")
        with contextlib.suppress(ConnectionResetError):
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
        # sshd sends its banner with its first answer, so a wrong key comes first. The person takes longer than a
        # session may be silent, once for each connection.
        (self.home / ".ssh/config").write_text(f"IdentityFile {keygen(self.dir / 'wrong')}\nIdentityFile {self.key}\n")
        person = self.dir / "person"
        person.write_text(f'grep -F "$1" {self.key}.pub && mkdir {self.dir}/$PPID && sleep 12\nexit 0\n')
        sshd = self.another_sshd(config=(
            f"Banner {banner}\nAuthorizedKeysFile none\nAuthorizedKeysCommandUser {LOGIN}\n"
            f'AuthorizedKeysCommand /bin/sh -c ". {person}" sh %k'))
        self.known.write_text(sshd.known_line())
        banner.write_text(f"To authenticate, visit: {link}\n")
        result = self.ok("connect", port=sshd.port, identity=None, connect_timeout=TIMEOUT * 1000)
        self.assertIn(link, result["notices"][0])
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
