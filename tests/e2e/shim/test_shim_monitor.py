"""The requests with which a master monitors a host: ping, watch, witness and usage."""

import json
import os
import signal
import socket
import unittest

from shim_harness import CALLER, CANCEL, ITEM, WAITER, ShimError, ShimTest, wait_until

INSTANCE = {"service": "svc", "index": 0}


class MonitorTest(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def start_service(self, script=WAITER):
        return self.deploy(self.client, {"run": (script, True)}, ["run"])[1]["pid"]


class Watch(MonitorTest):
    def open_watch(self, **fields):
        self.watcher = self.connect(60)
        self.watch = self.watcher.begin("watch", **fields)
        self.seen = []
        return self.next_item()

    def next_item(self):
        kind, payload = self.watcher.frame_of(self.watch)
        self.assertEqual(kind, ITEM, payload)
        self.seen.append(json.loads(payload))
        self.assertEqual(self.seen[-1]["seq"], len(self.seen))
        return self.seen[-1]

    def await_item(self, condition):
        while not condition(item := self.next_item()):
            self.assertNotIn("complete", item)
        return item

    def push_names(self, revision):
        self.client.ask("names-push", services=[{"service": "svc", "revision": revision, "endpoints": []}])

    def test_sends_everything_and_then_changes(self):
        pid = self.start_service()
        self.push_names(4)
        first = self.open_watch()
        hello = self.client.ask("hello", protocol=2, client="test")
        self.assertTrue(hello["watched"])
        self.assertEqual((first["complete"], first["boot_id"], first["names"]), (True, hello["boot_id"], {"svc": 4}))
        self.assertEqual([(i["state"], i["pid"], "rss" in i) for i in first["instances"]], [("ready", pid, False)])
        self.assertLess(first["sample"]["memory_used"], first["sample"]["memory_total"])
        self.assertEqual(self.watcher.ask("ping"), {})

        self.push_names(5)
        item = self.await_item(lambda i: "names" in i)
        self.assertEqual((item["names"], item["instances"]), ({"svc": 5}, []))

        self.client.ask("forget", instance=INSTANCE, caller=CALLER)
        self.push_names(6)
        self.await_item(lambda i: "names" in i)
        [item] = [i for i in self.seen if "removed" in i]
        self.assertEqual(item["removed"], [dict(INSTANCE, generation=1)])
        numbers = [event["seq"] for i in self.seen[1:] for event in i["events"]]
        self.assertEqual(numbers, list(range(first["journal_seq"] + 1, self.seen[-1]["journal_seq"] + 1)))
        self.assertEqual([i for i in self.seen if [e["kind"] for e in i["events"]] == ["names"]
                          and not {"names", "removed", "sample"} & set(i) and not i["instances"]], [])

        self.watcher.send(CANCEL, self.watch)
        wait_until(lambda: "watched" not in self.client.ask("hello", protocol=2, client="test"))

    def test_only_the_masters_of_an_older_release_get_a_list_of_features(self):
        features = self.client.ask("hello", protocol=2, client="0.11.0")["features"]
        self.assertLessEqual({"watch", "user: auto"}, set(features))
        self.assertNotIn("features", self.client.ask("hello", protocol=2, client="0.12.0"))

    def test_a_question_reaches_a_master_that_watches(self):
        with self.assertRaisesRegex(ShimError, "no master takes questions"):
            self.client.ask("ask-leader", id="a", cluster_digest="d")

        self.open_watch()
        with self.assertRaisesRegex(ShimError, "no leader has answered"):
            self.client.ask("ask-leader", id="b", cluster_digest="d", services=["svc"])
        self.assertEqual(self.await_item(lambda i: "questions" in i)["questions"],
                         [{"id": "b", "cluster_digest": "d", "services": ["svc"]}])

        asked = self.client.begin("ask-leader", id="c", cluster_digest="d")
        self.client.begin("answer", id="b", answer={"lacking": ["late"]})
        self.client.begin("answer", id="c", answer={"lacking": ["host2"]})
        self.assertEqual(self.client.finish(asked)[0], {"lacking": ["host2"]})

    def test_an_immediate_restart_does_not_hide_the_crash(self):
        pid = self.start_service()
        wait_until(lambda: self.client.finish(self.client.begin("logs", instance=INSTANCE, lines=9))[2])
        self.open_watch()
        os.kill(pid, signal.SIGKILL)
        self.await_item(lambda item: any(i["state"] == "ready" and i["pid"] != pid for i in item["instances"]))
        self.assertIn("starting", [i["state"] for item in self.seen for i in item["instances"]])
        while not any(event.get("alert") == "crash" for item in self.seen for event in item["events"]):
            self.next_item()
        with_lines = [event for item in self.seen for event in item["events"] if "last_lines" in json.dumps(event)]
        self.assertEqual([event.get("alert") for event in with_lines], ["crash"])

    def test_a_watch_that_is_not_read_is_ended(self):
        self.open_watch()
        self.client.push("svc", "1.0", {"run": (WAITER, True)})
        caller = dict(CALLER, reason="x" * 4000)
        for _ in range(1600):
            self.client.ask("prune", service="svc", keep=["1.0"], caller=caller)
        with self.assertRaisesRegex(ShimError, "not read in time"):
            self.watcher.finish(self.watch)


class Witness(MonitorTest):
    def witness(self, server, greeting=None, timeout=30000):
        number = self.client.begin("witness", address="127.0.0.1", port=server.getsockname()[1], timeout=timeout)
        if greeting is not None:
            with server.accept()[0] as peer:
                peer.sendall(greeting)
        return self.client.finish(number)[0]["result"]

    def test_distinguishes_a_banner_a_refusal_and_silence(self):
        with socket.socket() as server:
            server.settimeout(60)
            server.bind(("127.0.0.1", 0))
            self.assertEqual(self.witness(server), "refused")
            server.listen()
            self.assertEqual(self.witness(server, b"SSH-2.0-test\r\n"), "banner")
            self.assertEqual(self.witness(server, b"Welcome\r\nSSH-2.0-test\r\n"), "banner")
            self.assertEqual(self.witness(server, b""), "refused")
            self.assertEqual(self.witness(server, timeout=50), "silent")
            port = server.getsockname()[1]
            for wrong, message in (({"address": "no address"}, "not an IP"), ({"port": 0}, "not a TCP port"),
                                   ({"timeout": 0}, "timeout must be")):
                with self.assertRaisesRegex(ShimError, "bad-input.*" + message):
                    self.client.ask("witness", **{"address": "127.0.0.1", "port": port, "timeout": 50, **wrong})


class Ports(MonitorTest):
    def test_reports_a_udp_port_that_is_taken(self):
        with socket.socket(type=socket.SOCK_DGRAM) as holder:
            holder.bind(("127.0.0.1", 0))
            port = holder.getsockname()[1]
            self.assertEqual(self.client.ask("ports", ports=[], udp=[port]), {"taken": [port]})


class Usage(MonitorTest):
    def test_covers_the_host_and_all_processes_of_an_instance(self):
        self.start_service(b"#!/bin/sh\nsleep 1000 &\nexec sleep 1000\n")
        wait_until(lambda: self.client.ask("usage")["instances"][0]["processes"] == 2)
        reply = self.client.ask("usage", service="svc", index=0, history=True)
        [host], [usage] = reply["host"], reply["instances"]
        self.assertTrue(0 <= host["sample"]["cpu"] <= 1)
        self.assertGreater(host["sample"]["disk_total"], 0)
        self.assertEqual(usage["instance"], INSTANCE)
        self.assertGreater(usage["points"][0]["memory"], 0)
        self.assertEqual(self.client.ask("usage", service="svc", index=1)["instances"], [])


if __name__ == "__main__":
    unittest.main()
