"""A real shim, with helpers for jobs, hooks and checks."""

import os
import unittest

from shim_harness import CALLER, ShimError, ShimTest, read, wait_until

INSTANCE = {"service": "svc", "index": 0}
PATIENT = 600_000  # a timeout that never expires, in milliseconds
EVERY_SECOND = {"cron": "* * * * * *"}
IDLE = "exec sleep 1000"
needs_root = unittest.skipUnless(os.geteuid() == 0, "needs root to change the user")


def script(text):
    return f"#!/bin/sh\n{text}\n".encode(), True


def command(text, timeout=PATIENT):
    return {"argv": ["sh", "-c", text], "timeout": timeout}


class LifecycleTest(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect(timeout=120)

    def run_script(self, text, files=None, **spec):
        return self.deploy(self.client, {"bin/run": script(text), **(files or {})}, ["bin/run"],
                           **{"start_timeout": PATIENT, "stop_grace": 60_000, **spec})

    def order(self, op, **fields):
        return self.client.ask(op, instance=INSTANCE, caller=CALLER, **fields)

    def error_of(self, action, *args, **kwargs):
        with self.assertRaises(ShimError) as caught:
            action(*args, **kwargs)
        return caught.exception

    def path(self, *names, index=0):
        return os.path.join(self.root, "services", "svc", "instances", str(index), *names)

    def lines(self, name, index=0):
        path = self.path("data", name, index=index)
        return read(path).splitlines() if os.path.exists(path) else []

    def wait_for_lines(self, name, count, index=0):
        wait_until(lambda: len(self.lines(name, index)) >= count, what=f"line {count} of {name}")
        return self.lines(name, index)

    def open_gate(self):
        with open(self.path("data", "go"), "w"):
            pass

    def wait_for_event(self, text):
        return wait_until(lambda: [e for e in self.events(self.client) if text in e["text"]], what=text)[0]

    def alerts(self):
        return [event for event in self.events(self.client) if "alert" in event]

    def replace_supervisor(self):
        self.kill_one("pid")
        self.client = self.connect(timeout=120)
