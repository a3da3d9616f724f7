"""Secrets, hooks, one-off commands, jobs, config checks, reloads and peers, on real hosts."""

import glob
import os
import unittest

from harness import SharedCluster, wait_for

IDLE = "#!/bin/sh\nexec sleep 100000\n"


def files_with(text, directory):
    found = []
    for parent, _, names in os.walk(directory):
        for path in (os.path.join(parent, name) for name in names):
            try:
                if os.path.isfile(path) and not os.path.islink(path):
                    with open(path, "rb") as file:
                        found += [os.path.relpath(path, directory)] if text.encode() in file.read() else []
            except FileNotFoundError:  # a shim replaced it meanwhile
                continue
    return found


class AppsCluster(SharedCluster):
    def config(self, host, service, index=0):
        with open(self.c.live_path(host, f"services/{service}/instances/{index}/current/conf/app.conf")) as file:
            return file.read()

    def hosts(self, service):
        return [one["host"] for one in self.c.instances(service).values()]


class SecretsTest(AppsCluster):
    def test_values_stay_on_their_hosts_and_work_without_the_source(self):
        c = self.c
        source = os.path.join(c.inventory, "password")
        c.write("password", "first-password\n")
        c.append("cluster.yaml", "serve: {hosts: [host3]}\n")
        c.template("vault.conf", "login={{secret.password}}\n")
        c.manifest("vault", """
            service: vault
            place: {group: all, count: 1}
            run: [bin/run]
            env: {PASSWORD: "{{secret.password}}"}
            config: [{template: vault.conf, path: app.conf}]
            secrets: {password: {file: password}, unused: {env: NEVER_SET}}
            upgrade: {order: stop-first, drain: 1s}
            """)
        for version in "1", "2":
            c.release("vault", version, {"bin/run": IDLE})
            c.run("deploy", "vault", version)
        self.assertEqual(self.config(1, "vault"), "login=first-password\n")
        self.assertEqual(files_with("first-password", c.live_path(2)), [])
        self.assertTrue(c.json("plan", "vault")["empty"])

        c.write("password", "second-password\n")
        shown = c.run("plan", "vault", "--diff").stdout
        self.assertIn("secret password changed", shown)
        shown += c.run("render", "vault", "--diff").stdout + c.run("apply", "vault").stdout

        c.release("vault", "3", {"bin/run": '#!/bin/sh\necho "cannot log in with $PASSWORD"\nexit 1\n'})
        c.write("password", "third-password\n")
        failed = c.run("deploy", "vault", "3", check=3)
        self.assertIn("cannot log in with (secret)", failed.stdout)
        self.assertIn("evidence:", failed.stdout)

        os.remove(source)
        self.assertIn("secret password from file password", c.run("deploy", "vault", "2", check=65).stderr)
        shown += c.run("render", "vault", "--sample").stdout + c.run("rollback", "vault", "1").stdout
        c.run("migrate", "vault/0", "--to", "host2")
        self.assertEqual(self.config(2, "vault"), "login=second-password\n")
        ran = c.run("run", "vault", "--", "/bin/cat", "{{conf_dir}}/app.conf", check=2)
        self.assertEqual(ran.stdout, "login=(secret)\n")

        shown += failed.stdout + failed.stderr + c.run("history", "vault").stdout
        self.assertNotIn("-password", shown)
        self.assertEqual(files_with("d-password", c.directory), [])
        kept = [path for end in ("t-password", "d-password") for path in files_with(end, c.live_path(3))]
        self.assertTrue(kept and all(path.startswith("shim/secrets/") for path in kept), kept)
        self.assertEqual(files_with("-password", c.live_path(2, "services/vault/specs")), [])
        c.run("retire", "vault", "--yes")
        for host in 1, 2, 3:
            self.assertEqual(files_with("-password", c.live_path(host, "shim/secrets")), [])


class HooksTest(AppsCluster):
    # It notes each call. Files in /flags make it wait or fail.
    HOOK = """#!/bin/sh
echo "$1 $CLUSTERCTL_VERSION" >> "/flags/$CLUSTERCTL_SERVICE.calls"
while [ -e "/flags/$CLUSTERCTL_SERVICE.wait" ]; do sleep 0.1; done
[ ! -e "/flags/$CLUSTERCTL_SERVICE.$1.fail" ] || { echo "no such table" >&2; exit 9; }
"""

    def hooked(self, service, *versions):
        self.c.manifest(service, f"""
            service: {service}
            place: {{hosts: [host3]}}
            run: [bin/run]
            hooks: {{pre_deploy: [bin/hook, pre], post_deploy: [bin/hook, post]}}
            upgrade: {{drain: 1s}}
            """)
        for version in versions:
            self.c.release(service, version, {"bin/run": IDLE, "bin/hook": self.HOOK})

    def calls(self, service):
        return self.c.bed.exec(3, "cat", f"/flags/{service}.calls", check=False).stdout.splitlines()

    def test_each_hook_succeeds_once_per_version(self):
        c = self.c
        self.hooked("shop", "1", "2")
        c.run("deploy", "shop", "1")
        before = self.pids("shop")
        c.bed.exec(3, "touch", "/flags/shop.pre.fail")
        failed = c.run("deploy", "shop", "2", check=3).stdout
        self.assertIn("pre_deploy failed: exit status 9", failed)
        self.assertIn("no such table", failed)
        self.assertEqual(self.pids("shop"), before)

        c.bed.exec(3, "mv", "/flags/shop.pre.fail", "/flags/shop.post.fail")
        self.assertIn("post_deploy failed", c.run("deploy", "shop", "2", check=2).stdout)
        self.assertEqual(c.instances("shop")["shop/0"]["version"], "2")
        c.bed.exec(3, "rm", "/flags/shop.post.fail")
        for command in ("deploy", "shop", "2"), ("deploy", "shop", "2"), ("rollback", "shop"):
            c.run(*command)
        self.assertEqual(self.calls("shop"), ["pre 1", "post 1", "pre 2", "pre 2", "post 2", "post 2"])

    def test_the_next_deploy_waits_for_the_hook_of_a_killed_one(self):
        c = self.c
        self.hooked("blog", "1")
        c.bed.exec(3, "touch", "/flags/blog.wait")
        with c.start("deploy", "blog", "1") as first:
            wait_for(lambda: self.calls("blog"), what="the hook")
            first.kill()

        c.edit("blog", "host3", "host2")
        c.bed.cut(3)
        try:
            self.assertIn("may still be running on host3", c.run("deploy", "blog", "1", check=4).stderr)
        finally:
            c.bed.heal(3)
        c.edit("blog", "host2", "host3")

        with c.start("deploy", "blog", "1") as second:
            self.assertTrue(any("waiting for pre_deploy" in line for line in second.stderr))
            c.bed.exec(3, "rm", "/flags/blog.wait")
            second.communicate()
        self.assertEqual(second.returncode, 0)
        self.assertEqual(self.calls("blog"), ["pre 1", "post 1"])

    def test_run_streams_output_and_is_recorded(self):
        c = self.c
        self.hooked("tool", "1")
        self.assertIn("not deployed", c.run("run", "tool", "--", "/bin/true", check=64).stderr)
        script = 'echo "$CLUSTERCTL_VERSION on $CLUSTERCTL_HOST"; echo trouble >&2; exit 7'
        done = c.run("run", "tool", "--version", "1", "--host", "host1", "--", "/bin/sh", "-c", script, check=2)
        self.assertEqual(done.stdout, "1 on host1\n")
        self.assertIn("trouble\n", done.stderr)
        self.assertIn("1 on host1: exit status 7", c.run("history", "tool").stdout)


class JobsTest(AppsCluster):
    def test_a_job_is_operated_like_a_service_and_never_published(self):
        c = self.c
        c.manifest("tick", """
            service: tick
            release: none
            place: {group: all, count: 1}
            run: [/usr/bin/touch, /flags/tick.ran]
            schedule: "* * * * * *"
            """)
        c.run("deploy", "tick", "1.0", check=64)
        self.assertIn("'clusterctl deploy tick'", c.run("plan", "tick", check=None).stdout)
        c.run("deploy", "tick")
        first, second = ("host1", "host2") if self.hosts("tick") == ["host1"] else (self.hosts("tick")[0], "host1")
        c.edit("tick", "tick.ran", "tick.again")
        for command in (("apply", "tick"), ("rollback", "tick"), ("stop", "tick", "--yes"), ("start", "tick"),
                        ("restart", "tick"), ("migrate", "tick/0", "--to", second), ("sync",)):
            c.run(*command)
            self.assertNotIn("tick/0", str(c.registry_file(1)), command)
        self.assertEqual(self.hosts("tick"), [second])
        wait_for(lambda: (c.bed.live_root(int(second[-1])) / "flags/tick.ran").exists(), what=f"a run after {first}")
        c.run("retire", "tick", "--yes")
        self.assertEqual(glob.glob(c.live_path(int(second[-1]), "services/tick/instances/*/current")), [])


class ConfigTest(AppsCluster):
    NGINX = """pid {{data_dir}}/nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path {{data_dir}}/b; proxy_temp_path {{data_dir}}/p; fastcgi_temp_path {{data_dir}}/f;
  uwsgi_temp_path {{data_dir}}/u; scgi_temp_path {{data_dir}}/s;
  upstream api { {{#services.api}} server {{address}}:{{port.main}}; {{/services.api}} }
  server { listen {{port.main}}; return 200 '"%s"'; }
}
"""

    def test_a_rejected_config_is_never_used_and_a_good_one_is_reloaded(self):
        c = self.c
        self.deployed("api", place="{hosts: [host2]}")
        c.template("front.conf", self.NGINX % "first")
        check = 'check: [/usr/sbin/nginx, -t, -e, stderr, -c, "{{conf_dir}}/app.conf"]'
        c.manifest("front", """
            service: front
            release: none
            place: {hosts: [host1]}
            run: [/usr/sbin/nginx, -c, "{{conf_dir}}/app.conf", -e, stderr, -g, "daemon off;"]
            ports: {main: 8080}
            depends_on: [api]
            on_change: {api: reload}
            config: [{template: front.conf, path: app.conf}]
            health: {ready: {tcp: main}}
            reload: {signal: HUP}
            """)
        c.run("deploy", "front")
        endpoint = c.endpoints("front")[0]
        self.assertEqual(c.get(endpoint)[1], "first")  # nginx listens before it handles SIGHUP, and answers after
        self.assertIn("lists no endpoint of api", c.run("stop", "api", "--yes").stderr)
        c.run("start", "api")
        pids = self.pids("front")

        c.append("services/front.yaml", check + "\n")
        c.template("front.conf", self.NGINX % "second")
        self.assertIn("1 instance to reload", c.run("plan", "front").stdout)
        c.run("apply", "front")
        wait_for(lambda: c.get(endpoint)[1] == "second", what="the new config")
        self.assertTrue(c.json("plan", "front")["empty"])

        good = self.config(1, "front")
        self.assertIn("no servers are inside upstream", c.run("stop", "api", "--yes", check=2).stderr)
        self.assertEqual(self.config(1, "front"), good)
        c.run("start", "api")

        c.template("front.conf", "nonsense;\n")
        self.assertIn("unknown directive", c.run("deploy", "front", "--force", check=3).stdout)
        self.assertEqual(self.pids("front"), pids)

    def test_a_failed_reload_restores_the_instances_before_it(self):
        c = self.c
        c.template("picky.conf", "ok {{instance.index}}\n")
        c.manifest("picky", """
            service: picky
            release: none
            place: {hosts: [host1, host2]}
            run: [/bin/sleep, "100000"]
            config: [{template: picky.conf, path: app.conf}]
            reload: {run: [/bin/grep, -qv, "new 1", "{{conf_dir}}/app.conf"]}
            """)
        c.run("deploy", "picky")
        c.template("picky.conf", "new {{instance.index}}\n")
        self.assertIn("reloaded on host1", c.run("apply", "picky", check=3).stderr)
        self.assertEqual([self.config(1, "picky", 0), self.config(2, "picky", 1)], ["ok 0\n", "ok 1\n"])

    def test_peers_are_known_before_any_instance_runs(self):
        c = self.c
        c.template("ring.conf", "{{#peers}}{{index}}={{address}}:{{port.peer}}{{^last}},{{/last}}{{/peers}}")
        c.manifest("ring", """
            service: ring
            release: none
            place: {hosts: [host1, host3]}
            run: [/bin/sleep, "100000"]
            ports: {peer: {port: 2380, protocol: udp}}
            config: [{template: ring.conf, path: app.conf}]
            """)
        self.assertNotIn("accepts no connection", c.run("deploy", "ring").stderr)
        self.assertEqual(self.config(1, "ring"), f"0={c.bed.addr(1)}:2380,1={c.bed.addr(3)}:2380")


class LoadTest(AppsCluster):
    def test_new_instances_go_to_the_least_loaded_host(self):
        c = self.c
        for service in "a", "b":
            c.manifest(service, f"{{service: {service}, release: none, run: [/bin/sleep, '100000'],\n"
                                " place: {group: all, count: 1}}")
            c.run("deploy", service)
        self.assertEqual(self.hosts("a") + self.hosts("b"), ["host1", "host2"])
        for service in "a", "b":
            c.edit(service, "count: 1", "count: 2")
        c.run("apply")
        self.assertEqual(self.hosts("a") + self.hosts("b"), ["host1", "host3", "host2", "host1"])


if __name__ == "__main__":
    unittest.main()
