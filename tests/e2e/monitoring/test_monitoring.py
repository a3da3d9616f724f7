"""Everyday monitoring: merged logs, filtered events, strict status, fitted tables and a short plan."""

import json
import os
import re
import unittest

from followed import Followed
from harness import SharedCluster, wait_for
from terminal import Terminal

# Prints the files that appear in its working directory, so that a test decides who writes when.
ECHO = """#!/bin/sh
while :; do
  if [ -e say ]; then mv say said; cat said; fi
  sleep 0.1
done
"""
CSI = "\u009b"


class MonitoringTest(SharedCluster):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.template("title.mustache", "title = {{version}}" + CSI + "2J\n")
        for service, hosts in ("echo", "host1, host2"), ("a-service-with-a-long-name", "host1"):
            cls.c.manifest(service, f"""
                service: {service}
                place: {{hosts: [{hosts}]}}
                run: [bin/echo]
                config: [{{template: title.mustache, path: title}}]
                restart: {{policy: never}}
                """)
            cls.c.release(service, "1", {"bin/echo": ECHO})
            cls.c.run("deploy", service, "1")

    def say(self, index, *lines):
        """Makes echo/INDEX print the lines, and waits until they are in its log."""
        instance = self.c.live_path(index + 1, f"services/echo/instances/{index}")
        with open(f"{instance}/data/next", "w", encoding="utf-8") as file:
            file.writelines(line + "\n" for line in lines)
        os.rename(f"{instance}/data/next", f"{instance}/data/say")

        def logged():
            try:
                with open(f"{instance}/log/current", encoding="utf-8") as log:
                    return log.read().endswith(f" {lines[-1]}\n")
            except FileNotFoundError:
                return False
        wait_for(logged, what=f"{lines[-1]!r} in the log")

    def objects(self, *args):
        return [json.loads(line) for line in self.c.run("-o", "jsonl", *args).stdout.splitlines()]

    def on_terminal(self, columns, last, *args):
        """The output up to the pattern `last`, without colours."""
        terminal = Terminal(self.c, "--color", "never", *args, columns=columns)
        text = terminal.until(rf"(?s)^.*{last}").group()
        self.assertEqual(terminal.close(), 0)
        return text

    def test_logs_are_merged_by_time_and_selected_by_since(self):
        many = [f"line {number}" for number in range(1200)]  # more than the first request returns
        self.say(0, "too old")
        self.say(1, "first")
        since = self.objects("logs", "echo/1", "-n", "1")[0]["time"]
        self.say(0, *many)
        self.say(1, "last")
        expected = ["first", *many, "last"]
        self.assertEqual([line["text"] for line in self.objects("logs", "echo", "--since", since)], expected)
        self.assertEqual([line["text"] for line in self.objects("logs", "echo", "--since", "1h", "-n", "2")],
                         ["first", *many[-2:], "last"])
        self.assertEqual(self.objects("logs", "echo", "--since", "2100-01-01T00:00:00Z"), [])
        self.assertEqual(self.objects("logs", "echo", "-n", "0"), [])
        self.assertIn("--since", self.c.run("logs", "echo", "--since", "yesterday", check=64).stderr)

        followed = Followed(self.c, "logs", "echo", "--since", since, "-f")
        try:
            wait_for(lambda: len(followed.lines) >= len(expected), what="the existing lines")
            self.say(0, "new")
            wait_for(lambda: len(followed.lines) > len(expected), what="the new line")
        finally:
            code = followed.end()
        self.assertEqual(code, 0, followed.errors)
        self.assertEqual([line.split(" O ", 1)[1] for line in followed.lines], [*expected, "new"])

    def test_events_of_one_service_or_instance(self):
        def instances(*target):
            return {(one["service"], one["index"]) for one in self.objects("events", *target) if one["kind"] == "start"}
        self.assertEqual(len(instances()), 3)
        self.assertEqual(instances("echo"), {("echo", 0), ("echo", 1)})
        self.assertEqual(instances("echo/1"), {("echo", 1)})
        self.assertEqual(instances("echo", "--limit", "host1"), {("echo", 0)})
        self.assertIn('"echo"', self.c.run("events", "ecko", check=65).stderr)

    def test_strict_status_fails_for_a_dead_instance_but_not_for_a_stopped_one(self):
        self.assertEqual(self.c.json("status", "--strict")["not_ready"], [])
        self.addCleanup(self.c.run, "start", "echo/1")
        self.c.run("signal", "KILL", "echo/1")
        wait_for(lambda: self.c.instances("echo")["echo/1"]["pid"] is None, what="its exit")
        self.assertEqual(self.c.json("status", "--strict", check=2)["not_ready"], ["echo/1"])
        self.assertIn("not ready: echo/1", self.c.run("status", "--strict", "--watch", "-n", "1", check=2).stdout)
        self.c.run("stop", "echo/1", "-y")
        self.c.run("status", "--strict")

    def test_tables_are_fitted_only_on_a_terminal(self):
        fitted = self.on_terminal(70, "instances ready", "status")
        self.assertLessEqual(max(map(len, fitted.splitlines())), 70, fitted)
        self.assertRegex(fitted, r"a-service-with-a-long-name/0 +host1 +1 +ready")
        self.assertIn("--wide", fitted)
        for text in self.on_terminal(70, "instances ready", "status", "--wide"), self.c.run("status").stdout:
            self.assertRegex(text, r"INSTANCE +HOST +VERSION +STATE +SINCE +PID +PORTS +RESTARTS +CPU +MEMORY +NOTE")

    def test_plan_omits_unchanged_services_from_the_text_only(self):
        self.assertEqual(self.c.run("plan").stdout, "plan: nothing to do\n")
        self.c.edit("echo", "run: [bin/echo]", "run: [bin/echo, more]")
        self.addCleanup(self.c.edit, "echo", "run: [bin/echo, more]", "run: [bin/echo]")
        text = self.c.run("plan").stdout
        self.assertIn("echo/0", text)
        self.assertNotIn("a-service", text)
        self.assertIn("a-service", self.c.run("plan", "-v").stdout)
        self.assertEqual(len(self.c.json("plan")["services"]), 2)

    def test_c1_controls_do_not_reach_the_terminal(self):
        self.assertIn(r"1\xc2\x9b2J", self.on_terminal(80, "2J", "render", "echo", "--sample", "--version", "1"))
        self.assertIn(CSI, self.c.run("render", "echo", "--sample").stdout)  # a pipe gets the exact config
        self.say(0, CSI + "2J")
        text = self.c.run("-o", "json", "logs", "echo/0", "-n", "1").stdout
        self.assertIsNone(re.search("[\x80-\x9f]", text))
        self.assertEqual(json.loads(text)["text"], CSI + "2J")


if __name__ == "__main__":
    unittest.main()
