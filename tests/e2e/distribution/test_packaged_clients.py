"""A C++ and a Java client are built outside the checkout from a package alone, and follow a rolling upgrade."""

import re
import shutil
import sys
import unittest
from pathlib import Path

from harness import BUILD_DIR, TOP, SharedCluster, wait_for
from naming_install import deploy_java_sample
from package_checks import output_of

# With so long a drain, the upgrade ends only if the clients close their connections to the old instances.
ORDERS = """
service: orders
place: {hosts: [host1, host2]}
run: [bin/server]
ports: {http: auto}
env: {PORT_MAIN: "{{port.http}}"}
health: {ready: {http: "http:/healthz"}}
upgrade: {drain: 1h, min_drain: 3s, observe: 0s}
"""
CXX_CLIENT = """
service: cxx-client
place: {hosts: [host2]}
run: [bin/client]
health: {ready: {notify: true}}
"""
ANSWER = re.compile(r'200 \{"version": "(.*?)".*"CLUSTERCTL_HOST": "(.*?)"')


class UpgradeTest(SharedCluster):
    HOSTS = 2

    def unpack_packages(self):
        """Returns the prefixes of the tarball and of the Debian package."""
        work = Path(self.c.directory)
        output_of(sys.executable, "-B", f"{TOP}/packaging/build.py", "--build", BUILD_DIR, "--out", work, "--fast")
        (work / "any where").mkdir()
        output_of("tar", "-xzf", *work.glob("*.tar.gz"), "--strip-components=1", "-C", work / "any where")
        output_of("dpkg-deb", "--extract", *work.glob("*.deb"), work / "deb")
        return work / "any where", work / "deb/usr"

    def deploy_cxx_client(self, prefix):
        source = shutil.copytree(Path(__file__).resolve().parent / "client", Path(self.c.directory, "cxx"))
        for arguments in (["-B", "build", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={prefix}"], ["--build", "build"],
                          ["--install", "build", "--prefix", source / "stage"]):
            output_of("cmake", *arguments, cwd=source, env={**self.c.environment(), "CXX": "clang++-22"})
        self.c.manifest("cxx-client", CXX_CLIENT)
        self.c.run("release", "add", "cxx-client", "1.0.0", source / "stage")
        self.c.run("deploy", "cxx-client", "1.0.0")

    def log(self, client):
        return self.c.run("logs", client, "--lines=100000").stdout

    def await_answers(self, version):
        """Until each client has had an answer from that version on each host."""
        expected = {(version, "host1"), (version, "host2")}
        for client in "cxx-client", "client":
            wait_for(lambda: expected <= set(ANSWER.findall(self.log(client))),
                     what=f"the answers of {version} to {client}")

    def test_no_request_fails(self):
        tarball, deb = self.unpack_packages()
        self.c.manifest("orders", ORDERS)
        for version in "1.0.0", "1.1.0":
            self.c.release("orders", version)
        self.c.run("deploy", "orders", "1.0.0")
        self.deploy_cxx_client(tarball)
        deploy_java_sample(self.c, deb)
        self.await_answers("1.0.0")

        self.c.run("deploy", "orders", "1.1.0")
        self.await_answers("1.1.0")
        for client in "cxx-client", "client":
            self.assertEqual(re.findall(r"(?:failed:|no answer from) .*", self.log(client)), [])
            self.assertEqual(self.c.instances(client)[f"{client}/0"]["restarts"], 0)


if __name__ == "__main__":
    unittest.main()
