"""Follows docs/recipes/cpp.md: its files, its commands, an upgrade, and the core of a crash."""

import re
import shutil
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from naming_install import install_libraries
from package_checks import output_of
from recipe_steps import follow_steps, paste, read_recipe, sections_of
from testbed import TestbedError

SECTIONS = sections_of(read_recipe("cpp.md"))


class CppRecipeTest(SharedCluster):
    OPTIONS = {"user": "root"}  # sudo lowers the limit of cores, and a test host may lack the right to raise it

    def write_project(self):
        shutil.copytree(Path(__file__).resolve().parent / "cpp", self.c.directory, dirs_exist_ok=True)
        for block, name in re.findall(r"```\w+\n((?:#|//) (\S+)\n.*?)```", SECTIONS["The project"], re.S):
            Path(self.c.directory, name).write_text(block)

    def assert_bundled(self, instance):
        """The test hosts have these libraries too, so only the process shows which ones it has loaded."""
        maps = self.c.bed.exec(int(instance["host"][-1]), "cat", f"/proc/{instance['pid']}/maps").stdout
        libraries = set(re.findall(r"/\S+\.so\S*", maps))
        bundled = {path for path in libraries if path.startswith("/opt/clusterctl/")}
        glibc = {Path(path).name for path in output_of("dpkg-query", "--listfiles", "libc6").splitlines()}
        self.assertEqual({Path(path).name for path in libraries - bundled},
                         {Path(path).name for path in libraries} & glibc)
        self.assertLessEqual({"libglog", "libserver"}, {Path(path).name.split(".")[0] for path in bundled})

    def test_a_deploy_an_upgrade_and_a_crash(self):
        c = self.c
        c.append("cluster.yaml", "groups: {apps: [host1, host2, host3]}\n")
        self.write_project()
        follow_steps(c, SECTIONS["The manifest"])
        [commands] = re.findall(r"```sh\n(.*?)```", SECTIONS["Build and deploy"], re.S)
        commands = f"export CMAKE_PREFIX_PATH={install_libraries(c.directory)}\n{commands}"
        paste(c, commands)
        self.assertEqual(sorted(c.get(endpoint)[1] for endpoint in c.endpoints("quotes")),
                         sorted(self.pids("quotes").values()))
        self.assert_bundled(c.instances("quotes")["quotes/0"])

        paste(c, commands.replace("1.0.0", "1.1.0"))
        self.assertEqual([one["version"] for one in c.endpoints("quotes")], ["1.1.0"] * 2)
        self.assertEqual(c.run("logs", "quotes", "--file", "*.log.INFO.*").stdout.count("] stopped"), 2)

        with self.assertRaises(TestbedError):
            c.get(c.endpoints("quotes")[0], "/crash")
        wait_for(lambda: [(one["state"], one["restarts"]) for one in c.instances("quotes", check=None).values()] ==
                 [("ready", 1), ("ready", 0)], what="the restart")
        wait_for(lambda: c.json("cores", "quotes")["cores"], what="the core")
        output = "".join(paste(c, line) for line in re.findall(r"^\$ (.*)", SECTIONS["Logs and cores"], re.M))
        self.assertIn("listening on port", output)
        self.assertIn("*** SIGSEGV", output)
        [gdb] = re.findall(r"\bgdb .*", output)
        self.assertRegex(paste(c, f"{gdb} -nx -batch -ex bt"), r"Server::serveFor .* at \S*server.cc:\d+")


if __name__ == "__main__":
    unittest.main()
