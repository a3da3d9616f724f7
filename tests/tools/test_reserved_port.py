"""tests/e2e/support/reserved_port.py."""

import socket
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e/support"))
import reserved_port  # noqa: E402


class ReservedPortTest(unittest.TestCase):
    def test_a_port_is_handed_out_once_and_can_be_bound(self):
        port = reserved_port.reserved_port()
        with mock.patch.object(reserved_port, "PORTS", range(port, port + 1)), self.assertRaises(AssertionError):
            reserved_port.reserved_port()
        socket.create_server(("127.0.0.1", port)).close()

    def test_a_port_in_use_is_not_handed_out(self):
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            with mock.patch.object(reserved_port, "PORTS", range(port, port + 1)), self.assertRaises(AssertionError):
                reserved_port.reserved_port()


if __name__ == "__main__":
    unittest.main()
