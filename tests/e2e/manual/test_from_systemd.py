"""Follows docs/from-systemd.md: systemd runs the page's unit on host1, behind nginx on host2."""

import re
import subprocess
import textwrap
import threading
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from images import needs_containers
from recipe_steps import paste, read_recipe

# It answers with its port, and then with all that the unit and the manifest must agree on.
SERVER = r"""
#include <arpa/inet.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
static volatile sig_atomic_t reloads;
static void reload(int number) { reloads += number == SIGHUP; }
int main(int count, char** words) {
  struct sockaddr_in own = {AF_INET, htons(atoi(words[count - 1]))};
  struct sockaddr_un manager = {AF_UNIX};
  struct rlimit files;
  char text[4096];
  int listener = socket(AF_INET, SOCK_STREAM, 0), mask = umask(0);
  signal(SIGHUP, reload);
  if (bind(listener, (void*)&own, sizeof own) || listen(listener, 64) || getrlimit(RLIMIT_NOFILE, &files)) return 1;
  size_t size = strlen(strcpy(manager.sun_path, getenv("NOTIFY_SOCKET")));
  if (manager.sun_path[0] == '@') manager.sun_path[0] = 0;
  sendto(socket(AF_UNIX, SOCK_DGRAM, 0), "READY=1", 7, 0, (void*)&manager,
         offsetof(struct sockaddr_un, sun_path) + size);
  for (int client;; close(client))
    if (read(client = accept(listener, 0, 0), text, sizeof text) > 0)
      dprintf(client, "HTTP/1.0 200 OK\r\n\r\n%s %d:%d %s %s %o %ld %d", words[count - 1], getuid(), getgid(),
              getcwd(text, sizeof text), getenv("THREADS"), mask, (long)files.rlim_cur, reloads);
}
"""
NGINX = """pid /tmp/nginx.pid; error_log /tmp/nginx.log; events {{}}
http {{ access_log off; client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp;
  scgi_temp_path /tmp; server {{ listen 80; location / {{ proxy_pass http://host1:{port}; }} }} }}
"""


@needs_containers
class FromSystemd(SharedCluster):
    HOSTS = 2
    OPTIONS = {"systemd": [1], "fast": False}

    def get(self, url: str = "127.0.0.1") -> str:
        return self.c.bed.exec(2, f"curl -fsS --noproxy '*' {url} 2>&1", check=False).stdout

    def balance_to(self, port: int, *options: str) -> None:
        (self.c.bed.live_root(2) / "etc/balancer.conf").write_text(NGINX.format(port=port))
        self.c.bed.exec(2, f"nginx -e /tmp/nginx.log -c /etc/balancer.conf {' '.join(options)} "
                           ">/dev/null 2>&1 </dev/null")
        wait_for(lambda: self.get().startswith(str(port)), what=f"an answer from port {port}")

    def install_unit(self, unit: str) -> None:
        root = self.c.bed.live_root(1)
        (root / "opt/quotes/bin").mkdir(parents=True)
        program = Path(self.c.directory, "server")
        subprocess.run(["cc", "-o", program, "-xc", "-"], input=SERVER.encode(), check=True)
        (root / "opt/quotes/bin/server").write_bytes(program.read_bytes())
        (root / "etc/systemd/system/quotes.service").write_text(unit)
        self.c.bed.exec(1, "chmod -R 755 /opt/quotes && useradd -r quotes && install -d -o quotes /var/lib/quotes && "
                           "systemctl enable --now quotes")

    def test_the_manifest_matches_the_unit_and_takes_over_without_a_failed_request(self) -> None:
        page = read_recipe("../from-systemd.md")
        unit, manifest, start, retire = map(textwrap.dedent, re.findall(r"```\w+\n(.*?)```", page, re.S))
        self.install_unit(unit)
        self.c.manifest("quotes", manifest)
        self.balance_to(8080)
        answers: list[str] = []
        done = threading.Event()

        def visit() -> None:
            while not done.wait(0.05):
                answers.append(self.get())

        visitor = threading.Thread(target=visit)
        visitor.start()
        try:
            paste(self.c, start)
            self.balance_to(8081, "-s", "reload")
            wait_for(lambda: len(self.c.processes(2, "^nginx: worker")) == 1, what="the end of the old connections")
            paste(self.c, retire)
            count = len(answers)
            wait_for(lambda: len(answers) > count + 1)
        finally:
            done.set()
            visitor.join()
        settings = answers[0].removeprefix("8080 ")
        self.assertRegex(settings, r"^[1-9]\d*:\d+ /var/lib/quotes 4 27 4096 0$")
        self.assertEqual(set(answers), {f"8080 {settings}", f"8081 {settings}"})

        self.c.run("reload", "quotes")
        wait_for(lambda: self.get().endswith(" 1"), what="the reload")
        self.c.bed.shutdown(1)
        self.c.bed.boot(1)
        wait_for(lambda: self.get() == f"8081 {settings}", 180, what="the instance after a boot")
        self.assertEqual(self.c.bed.exec(1, "systemctl is-active quotes", check=False).stdout, "inactive\n")


if __name__ == "__main__":
    unittest.main()
