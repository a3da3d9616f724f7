"""What a deploy says about the mistakes of a program's first days."""

import unittest
from pathlib import Path

import images
from harness import SharedCluster
from image_case import ImageTest


class FirstMistakes(SharedCluster):
    HOSTS = 1

    def deploy(self, service: str, script: str, keys: str, check: object) -> str:
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [bin/run]\n{keys}\n")
        self.c.release(service, "1", {"bin/run": f"#!/bin/sh\n{script}\n"})
        done = self.c.run("deploy", service, "1", check=check)
        return done.stdout + done.stderr

    def test_colors_do_not_cut_off_the_fatal_message(self) -> None:
        said = self.deploy("colored", "printf '" + r"\033[38;5;196m.\033[0m" * 20 + "no database\\n'; exit 1",
                           "health: {ready: {exec: ['false']}}", 3)
        self.assertIn("    " + "." * 20 + "no database\n", said)

    def test_a_process_that_has_exited_gets_no_advice_on_addresses(self) -> None:
        self.deploy("gone", "exec python3 -m http.server $PORT", "ports: {main: auto}\nupgrade: {observe: 0s}\n"
                    "health: {ready: {tcp: main}, start_timeout: 2m}", 0)
        self.c.edit("gone", "{tcp: main}", "{exec: ['true']}")
        self.c.release("gone", "2", {"bin/run": "#!/bin/sh\nsleep 1; exit 1\n"})
        done = self.c.run("deploy", "gone", "2", check=3)
        self.assertNotIn("listen on", done.stdout + done.stderr)
        self.assertIn("exit", done.stdout + done.stderr)

    def test_an_https_probe_is_sent_to_exec(self) -> None:
        self.addCleanup(Path(self.c.inventory, "services/tls.yaml").unlink)
        for probe in "{https: 'main:/'}", "{http: 'https://localhost/'}":
            self.c.manifest("tls", "service: tls\nplace: {hosts: [host1]}\nrun: [a]\nports: {main: auto}\n"
                                   f"health: {{ready: {probe}}}\n")
            done = self.c.run("validate", check=65)
            self.assertIn("exec: [curl", done.stdout + done.stderr)

    def test_removing_stateful_names_the_files(self) -> None:
        self.deploy("notes", "echo 1 >notes.txt; exec sleep 1d",
                    "stateful: true\nhealth: {ready: {exec: [test, -s, notes.txt]}}", 0)
        self.c.edit("notes", "stateful: true", "")
        done = self.c.run("apply", "notes", "--yes")
        self.assertRegex(done.stdout + done.stderr, r"without `stateful`.*notes.txt on host1.*/notes/instances/0/data")


class RemovedVolume(ImageTest):
    def test_the_warning_says_where_its_files_stay(self) -> None:
        self.manifest("album", stateful=True, volumes={"photos": "/photos"},
                      health={"ready": {"exec": ["sh", "-c", "test -s /tmp/up"]}})
        self.deploy("album", images.Image(images.base(), Cmd=[
            "sh", "-c", "echo 1 >/photos/cat.png; echo 1 >/tmp/up; exec sleep 9999"]))
        self.manifest("album", health={"ready": {"exec": ["sh", "-c", "test -s /tmp/up"]}})
        done = self.c.run("apply", "--yes")
        self.assertRegex(done.stdout + done.stderr,
                         r"without the volume photos.*cat.png on host1; they stay in \S+/album/instances/0/data/photos")


if __name__ == "__main__":
    unittest.main()
