"""The guide's application, on a host that the operator reaches over a long line.

It is a Node image with a route, a migration and an installed master, and has the manifest that `init` writes.
"""

import contextlib
import sys
from pathlib import Path

from base_images import BaseImages
from harness import TOP, Cluster
from repositories import Repository

sys.path.append(str(Path(TOP, "bench")))

from long_line import Line  # noqa: E402

SHOP = "shop.example.test"
FILES = {
    "Dockerfile": 'FROM localhost/node\nWORKDIR /app\nCOPY . .\nUSER app\nEXPOSE 3000\nCMD ["node", "server.js"]\n',
    "Procfile": "release: node --version\n",
    "server.js": "const text = require('fs').readFileSync('text');\n"
                 "require('http').createServer((_, reply) => reply.end(text)).listen(3000);\n",
    "text": "first"}


class DistantApplication:
    domain = SHOP

    def __init__(self, stack: contextlib.ExitStack):
        self.cluster = stack.enter_context(Cluster(1, containers=True))
        self.address = self.cluster.bed.addr(1)
        home = Path(self.cluster.directory)
        bases = BaseImages(home, self.cluster.environment())
        bases.add("node", *bases.node_layers())
        self.repo = Repository(home / "shop", bases.environment)
        self.repo.commit(FILES)
        self.repo.run("init", "--host=host1", f"--domain={SHOP}")
        self.repo.use_hosts_of(self.cluster)
        self.repo.commit()
        self.line = Line(0)
        self.port = stack.enter_context(self.line.to(self.address, 22))

    def install(self):
        """Only the later commands take the line."""
        self.repo.run("deploy")
        self.repo.run("serve", "--install")
        settings = Path(self.cluster.directory, ".ssh/config")
        settings.parent.mkdir(exist_ok=True)
        settings.write_text(f"ProxyCommand nc 127.0.0.1 {self.port}\n")
        self.repo.run("sync")
