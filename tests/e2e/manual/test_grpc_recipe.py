"""Follows docs/recipes/grpc.md with Debian's gRPC, while one channel makes calls without retries."""

import collections
import re
import unittest
from pathlib import Path

from harness import wait_for
from network_harness import NetworkCase
from recipe_steps import paste, read_recipe, sections_of

SERVER = """#!/usr/bin/python3
import os, signal, grpc
from concurrent.futures import ThreadPoolExecutor
name = f"{os.environ['CLUSTERCTL_VERSION']} {os.environ['CLUSTERCTL_INSTANCE']}".encode()
server = grpc.server(ThreadPoolExecutor(4), options=%s)
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(
    "Quotes", {"Who": grpc.unary_unary_rpc_method_handler(lambda *_: name)})])
server.add_insecure_port(f"0.0.0.0:{os.environ['PORT']}")
server.start()
signal.signal(signal.SIGTERM, lambda *_: server.stop(5))
server.wait_for_termination()
"""
CLIENT = """#!/usr/bin/python3
import os, time, grpc
channel = grpc.insecure_channel(os.environ["QUOTES"], [("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0)])
while True:
    try:
        print("answer", channel.unary_unary("/Quotes/Who")(b"", 60).decode(), flush=True)
    except grpc.RpcError as error:
        print("failed", error.code(), error.details(), flush=True)
    time.sleep(0.02)
"""


class GrpcRecipeTest(NetworkCase):
    def setUp(self):
        self.sections = sections_of(read_recipe("grpc.md"))
        self.cluster(3).append("cluster.yaml", "groups: {apps: [host1, host2, host3], callers: [host1]}\n")

    def follow(self, section):
        for language, block in re.findall(r"```(\w+)\n(.*?)```", self.sections[section], re.S):
            if language == "sh":
                paste(self.c, block)
            else:
                write = self.c.append if block.startswith("# Add to") else self.c.write
                write(re.search(r"inventory/(\S+)", block)[1], block)

    def deploy_server(self, options):
        program = Path(self.c.directory, "build/quotes/bin/server")
        program.parent.mkdir(parents=True)
        program.write_text(SERVER % options)
        program.chmod(0o755)
        self.follow("The server")

    def deploy_client(self, target):
        keys = re.search(r"```yaml\n(.*?)```", self.sections["Many clients: a link"], re.S)[1]
        self.c.manifest("client", "service: client\nplace: {group: callers, per_host: 1}\nrun: [bin/client]\n" +
                        keys.replace("{quotes: quotes}", f"{{quotes: {target}}}"))
        self.c.release("client", "1", {"bin/client": CLIENT})
        self.c.run("deploy", "client", "1")

    def answers(self, version):
        log = self.c.run("logs", "client", "--lines=100000").stdout
        self.assertNotIn("failed", log)
        return re.findall(rf"answer {version} (\S+)", log)

    def check_upgrade(self):
        wait_for(lambda: len(set(self.answers("1.0.0"))) == 3, what="answers from all instances")
        paste(self.c, "clusterctl deploy quotes 1.1.0 --from build/quotes")
        wait_for(lambda: len(set(self.answers("1.1.0"))) == 3, what="answers from all new instances")

    def test_a_channel_through_a_link_moves_on_at_the_servers_connection_age(self):
        options = re.search(r"options=(\[.*?\])", self.sections["Many clients: a link"])[1]
        self.deploy_server(options.replace("30000", "2000"))
        self.deploy_client("quotes")
        self.check_upgrade()

    def test_haproxy_balances_the_calls_of_one_channel(self):
        self.deploy_server("[]")
        self.follow("A few busy clients: HAProxy")
        self.deploy_client("quotes-proxy")
        self.check_upgrade()
        wait_for(lambda: sorted(collections.Counter(self.answers("1.1.0")[-30:]).values()) == [10, 10, 10],
                 what="an even share of the calls")


if __name__ == "__main__":
    unittest.main()
