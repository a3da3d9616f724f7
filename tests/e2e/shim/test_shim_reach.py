"""What a shim reports about its host: reachable ports and the boot hook."""

import socket
import unittest

from shim_harness import ShimError, ShimTest


class Reach(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def bound(self, address, backlog=8):
        server = socket.socket()
        self.addCleanup(server.close)
        server.bind((address, 0))
        if backlog is not None:
            server.listen(backlog)
        return server.getsockname()[1]

    def test_reports_only_ports_that_accept_at_the_given_address(self):
        here, elsewhere, closed = self.bound("127.0.0.2"), self.bound("127.0.0.1"), self.bound("127.0.0.2", None)
        reply = self.client.ask("reach", address="127.0.0.2", ports=[elsewhere, here, closed])
        self.assertEqual(reply["answering"], [here])
        self.assertEqual(self.client.ask("reach", address="127.0.0.2", ports=[]), {})

    def test_a_silent_port_times_out_without_blocking_other_requests(self):
        silent = self.bound("127.0.0.1", backlog=0)
        # This connection fills the accept queue, so the kernel drops further SYNs.
        self.addCleanup(socket.create_connection(("127.0.0.1", silent)).close)
        pending = self.client.begin("reach", address="127.0.0.1", ports=[silent])
        hello = self.client.begin("hello", protocol=2, client="test")
        self.assertEqual(self.client.read_frame()[1], hello)
        self.assertEqual(self.client.finish(pending)[0], {})

    def test_rejects_bad_addresses_and_ports(self):
        for address, ports, message in (("localhost", [1], "not an IP address"), ("127.0.0.1", [0], "not a TCP port"),
                                        ("127.0.0.1", [1] * 257, "more than 256")):
            with self.assertRaisesRegex(ShimError, message):
                self.client.ask("reach", address=address, ports=ports)

    def test_hello_reports_a_missing_boot_hook(self):
        self.assertIn("bootstrap could not", self.client.ask("hello", protocol=2, client="test")["boot_hook_problem"])


if __name__ == "__main__":
    unittest.main()
