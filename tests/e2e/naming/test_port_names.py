"""Ports that come, go and are renamed, where others read them: configs of dependants, views. See simulated.py."""

import os
import unittest

from harness import SERVER
from simulated import Scenarios, real_hosts

VIEW = "registry/views/front.txt"  # on host 3


class PortNamesTest(Scenarios):
    """A store on host 1 and 2, and a user of it on host 3 whose config names the store's ports."""

    def user_of(self, store, line):
        self.c.template(f"{store}-user.conf.mustache", f"{{{{#services.{store}}}}}{line}\n{{{{/services.{store}}}}}")
        return f"{store}-user"

    def deployed_with_user(self, store):
        self.deployed(store)
        user = self.user_of(store, "store = {{address}}:{{port.main}}")
        self.c.web(user, place="{hosts: [host3]}", more=f"depends_on: [{store}]\n")
        self.c.edit(user, "template: app.conf.mustache", f"template: {user}.conf.mustache")
        self.c.release(user, "1.0.0")
        self.c.run("deploy", user, "1.0.0")
        return user

    def conf(self, user):
        return self.c.get(self.c.endpoints(user)[0])[1]["conf"]

    def stores(self, store, port="main"):
        return sorted(f"store = {one['address']}:{one['ports'][port]}" for one in self.c.endpoints(store))

    def test_a_port_is_added_and_used_in_one_change(self):
        user = self.deployed_with_user("grows")
        self.c.edit("grows", "{main: auto}", "{main: auto, admin: auto}")
        self.user_of("grows", "store = {{address}}:{{port.admin}}")
        # The user alone cannot have what the store does not have yet.
        self.assertIn("'clusterctl apply grows' first", self.c.run("apply", user, check=65).stderr)
        self.assertIn("+store = ", self.c.run("plan", "--diff").stdout)
        self.c.run("apply", "--dry-run")
        self.c.run("apply")
        self.assertEqual(sorted(self.conf(user).splitlines()), self.stores("grows", "admin"))

    @real_hosts
    def test_a_port_that_others_use_is_not_taken_away(self):
        user = self.deployed_with_user("renames")
        before = self.conf(user), self.pids("renames")
        self.c.edit("renames", "{main: auto}", "{web: auto}")
        self.c.edit("renames", "main:/healthz", "web:/healthz")
        self.c.edit("renames", "template: app.conf.mustache", "template: bare.conf.mustache")
        self.c.template("bare.conf.mustache", "name = {{instance.name}}\n")
        self.user_of("renames", "store = {{address}}:{{port.web}}")
        # While it has the old port, it must listen there: the previous version did.
        both = 'if "PORT_MAIN" in os.environ: old = socket.create_server(("", int(os.environ["PORT_MAIN"])))\nport = '
        program = SERVER.format(version="1.1.0", mode="good").replace("PORT_MAIN", "PORT_WEB")
        server = {"bin/server": program.replace("\nport = ", "\n" + both, 1)}
        self.c.release("renames", "1.1.0", server)
        for command in (["deploy", "renames", "1.1.0"], ["deploy", "renames", "1.1.0", "--dry-run"], ["apply", "-y"]):
            told = self.c.run(*command, check=65).stderr
            self.assertIn("has no port main, and renames-user uses it as it is deployed", told)
        self.assertEqual((self.conf(user), self.pids("renames")), before)
        # Both, then the user, then the old one goes.
        self.c.edit("renames", "{web: auto}", "{web: auto, main: auto}")
        self.c.run("deploy", "renames", "1.1.0")
        self.c.run("apply", user)
        self.c.edit("renames", "{web: auto, main: auto}", "{web: auto}")
        self.c.run("apply", "renames")
        self.assertEqual(sorted(self.conf(user).splitlines()), self.stores("renames", "web"))
        # To what had not the port that is used by now there is no way back.
        told = self.c.run("rollback", "renames", "1.0.0", check=65).stderr
        self.assertIn("renames 1.0.0 has no port web, and renames-user uses it", told)

    def view(self):
        with open(self.c.root_path(3, VIEW)) as file:
            return file.read().split()

    @real_hosts
    def test_a_view_never_lacks_a_service_whose_ports_change(self):
        self.deployed("front")
        self.c.append("cluster.yaml", f"views:\n  - {{plain: front.txt, service: front, hosts: [host3]}}\n")
        self.c.run("sync")
        self.assertEqual(len(self.view()), 2)
        self.c.edit("front", "{main: auto}", "{main: auto, admin: auto}")
        with open(f"{self.c.inventory}/cluster.yaml") as file:
            text = file.read()
        self.c.write("cluster.yaml", text.replace("service: front,", "service: front, port: main,"))
        seen = os.path.join(self.c.directory, "seen")
        copy = f"cp {self.c.root_path(3, VIEW)} {seen}"
        for step in (1, 2):
            self.c.release("front", f"1.{step}.0")
            _, done = self.c.run_faulty(step, "exec", "deploy", "front", f"1.{step}.0", name="stop", command=copy)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            with open(seen) as file:
                self.assertEqual(len(file.read().split()), 2)
        self.assertEqual(self.view(), sorted(f"{e['address']}:{e['ports']['main']}" for e in self.c.endpoints("front")))
        # Both get another name for it; whoever changes something else tells the hosts first.
        self.c.edit("front", "{main: auto, admin: auto}", "{http: auto, admin: auto}")
        self.c.edit("front", "main:/healthz", "http:/healthz")
        self.c.edit("front", "template: app.conf.mustache", "template: none.conf.mustache")
        self.c.template("none.conf.mustache", "name = {{instance.name}}\n")
        with open(f"{self.c.inventory}/cluster.yaml") as file:
            text = file.read()
        self.c.write("cluster.yaml", text.replace("service: front, port: main,", "service: front, port: http,"))
        self.assertIn("host3: views", self.c.run("plan", "front").stdout)
        self.c.run("sync")
        self.assertEqual(len(self.view()), 2)
        self.c.release("front", "1.3.0",
                       {"bin/server": SERVER.format(version="1.3.0", mode="good").replace("PORT_MAIN", "PORT_HTTP")})
        _, done = self.c.run_faulty(2, "exec", "deploy", "front", "1.3.0", name="stop", command=copy)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        with open(seen) as file:
            self.assertEqual(len(file.read().split()), 2)
        self.assertEqual(self.view(), sorted(f"{e['address']}:{e['ports']['http']}" for e in self.c.endpoints("front")))
        # Back to when it had one port: that is meant, whatever its name.
        self.c.run("rollback", "front", "1.0.0")
        self.assertEqual(len(self.view()), 2)


if __name__ == "__main__":
    unittest.main()
