"""The table of features in PROTOCOL.md, against the reply to `hello`."""

import re
import unittest
from pathlib import Path

from shim_harness import Client, ShimTest

PROTOCOL = Path(__file__).resolve().parents[3] / "PROTOCOL.md"
ONLY_ON_SOME_HOSTS = {"chose-ipv4"}


class FeaturesTest(ShimTest):
    def test_the_protocol_lists_each_feature_once(self):
        table = PROTOCOL.read_text("utf-8").split("\n### Features\n")[1].split("\n#")[0]
        listed = re.findall(r"(?m)^\| `([^`]+)` \| .+ \| \d+\.\d+\.\d+ \|$", table)
        self.install()
        with Client(self.control()) as client:
            offered = client.ask("hello", protocol=2, client="test")["features"]
        self.assertCountEqual(listed, {*offered, *ONLY_ON_SOME_HOSTS})


if __name__ == "__main__":
    unittest.main()
