"""One contract for the real shim and for the simulator's fake one (tests/sim/ops/fake_host.cc)."""

import json
import os
import signal
import subprocess
import unittest

from shim_harness import BUILD_DIR, CALLER, ShimError, ShimTest, release_digest, sha256

PROGRAM = b'#!/bin/sh\n[ "$CRASH" = 1 ] && exit 3\nexec sleep 1000\n'
SVC = {"service": "svc", "index": 0}


class Contract:
    """`self.client` has the methods ask, items and push."""

    def generation(self, **spec):
        return ShimTest.deploy(self, self.client, {"bin/run": (PROGRAM, True)}, ["bin/run"], ports=["main"], **spec)[1]

    new_generation = ShimTest.new_generation

    def shown(self):
        """Per generation: its number, state, and whether it is current and wanted."""
        return [(one["generation"], one["state"], one.get("current", False), one.get("wanted", False))
                for one in self.client.items("status")]

    def refusal(self, op, **fields):
        with self.assertRaises(ShimError) as caught:
            self.client.ask(op, **fields)
        return caught.exception.code

    def test_a_new_generation_becomes_current_and_a_rollback_restores_the_old_one(self):
        self.generation()
        self.generation()
        self.assertEqual(self.shown(), [(1, "ready", False, True), (2, "ready", True, True)])
        self.client.ask("stop", instance=SVC, generation=2, hold=False, back_to=1, caller=CALLER)
        self.assertEqual(self.shown(), [(1, "ready", True, True)])

    def test_a_generation_that_crashes_does_not_become_current(self):
        self.generation()
        self.assertNotEqual(self.generation(env={"CRASH": "1"})["state"], "ready")
        self.assertEqual([(number, current) for number, _, current, _ in self.shown()], [(1, True), (2, False)])

    def test_an_operators_stop_holds_until_a_start_and_a_restart_keeps_the_generation(self):
        first = self.generation()
        self.assertEqual(self.client.ask("stop", instance=SVC, generation=0, hold=True, caller=CALLER)["stopped"], 1)
        self.assertEqual(self.shown(), [(1, "stopped", True, False)])
        self.assertEqual(self.client.items("status")[0]["note"], "stopped by test@here")
        self.client.ask("start", instance=SVC, generation=0, caller=CALLER)
        again = self.client.ask("restart", instance=SVC, caller=CALLER)
        self.assertEqual((again["generation"], again["state"]), (1, "ready"))
        self.assertNotEqual(again["pid"], first["pid"])

    def test_a_recheck_passes_only_a_ready_generation_that_exists(self):
        self.generation(ready={"kind": "exec", "argv": ["/bin/true"]})
        self.assertTrue(self.client.ask("recheck", instance=SVC, generation=1)["passes"])
        self.assertEqual(self.refusal("recheck", instance=SVC, generation=2), "not-found")
        self.client.ask("stop", instance=SVC, generation=0, hold=True, caller=CALLER)
        self.assertFalse(self.client.ask("recheck", instance=SVC, generation=1)["passes"])

    def test_only_a_start_with_a_token_ends_a_handover(self):
        fenced = {**CALLER, "token": 7}
        self.generation()
        self.client.ask("stop", instance=SVC, generation=1, hold=False, in_handover=True, caller=fenced)
        for op in ("start", "restart"):
            self.assertEqual(self.refusal(op, instance=SVC, caller={**CALLER, "token": 0}), "refused")
        for in_handover in (True, False):
            self.client.ask("start", instance=SVC, in_handover=in_handover, caller=fenced)
            self.assertEqual([(one["state"], one.get("waits", False)) for one in self.client.items("status")],
                             [("ready", in_handover)])

    def test_an_older_token_is_refused_and_a_removed_instance_is_not_found(self):
        self.generation()
        self.client.ask("fence", service="svc", caller={**CALLER, "token": 7})
        self.assertEqual(self.refusal("forget", instance=SVC, caller={**CALLER, "token": 6}), "locked")
        self.client.ask("forget", instance=SVC, caller={**CALLER, "token": 7})
        self.assertEqual(self.shown(), [])
        self.assertEqual(self.refusal("start", instance=SVC, generation=0, caller=CALLER), "not-found")

    def test_endpoint_revisions_only_rise(self):
        for revision in (2, 1):
            self.client.ask("names-push", services=[{"service": "svc", "revision": revision, "endpoints": []}])
        known = self.client.ask("names", revisions=True, intact=True)["services"]
        self.assertEqual([(one["service"], one["revision"]) for one in known], [("svc", 2)])
        patch = {"service": "svc", "revision": 9, "checksum": sha256(b"another list")[:16], "patches": []}
        self.assertEqual(self.client.ask("names-patch", services=[patch])["mismatched"], ["svc"])

    def test_a_reconfiguration_keeps_the_process_and_a_signal_needs_one(self):
        pid = self.generation()["pid"]
        spec = self.client.ask("generation", instance=SVC, generation=0)
        config = [{"path": "peers", "mode": "0640", "content": "new"}]
        self.client.ask("reconfigure", spec={**spec, "config": config}, caller=CALLER)
        self.assertEqual(self.client.ask("generation", instance=SVC, generation=1)["config"], config)
        self.client.ask("signal", instance=SVC, signal=signal.SIGCONT, caller=CALLER)
        self.assertEqual(self.client.items("status")[0]["pid"], pid)
        self.assertEqual(self.client.ask("connections", service="svc", index=0, most=0).get("total", 0), 0)
        self.client.ask("stop", instance=SVC, generation=0, hold=True, caller=CALLER)
        self.assertEqual(self.refusal("signal", instance=SVC, signal=signal.SIGCONT, caller=CALLER), "failed")

    def test_an_offer_tells_which_of_release_and_spec_the_host_has(self):
        text = '{"format":1}'
        digest = sha256(text.encode())
        release = self.client.push("svc", "7", {"bin/run": (PROGRAM, True)}, None)["digest"]

        def has():
            reply = self.client.ask("offer", service="svc", version="7", digest=release, spec_digest=digest)
            return reply.get("has_release", False), reply.get("has_spec", False)

        self.assertEqual(has(), (True, False))
        self.assertEqual(self.refusal("spec-get", service="svc", digest=digest), "not-found")
        self.client.ask("spec-put", service="svc", digest=digest, text=text)
        self.assertEqual(has(), (True, True))
        self.assertEqual(self.client.ask("spec-get", service="svc", digest=digest)["text"], text)

    def test_unstaged_names_the_services_whose_release_or_spec_is_missing(self):
        text = '{"format":1,"staged":true}'
        spec = sha256(text.encode())
        release = self.client.push("svc", "8", {"bin/run": (PROGRAM, True)}, None)["digest"]

        def unstaged(version, digest):
            deploy = {"service": "svc", "version": version, "digest": digest, "spec_digest": spec}
            return self.client.ask("unstaged", deploys=[deploy]).get("services", [])

        self.assertEqual(unstaged("8", release), ["svc"])
        self.client.ask("spec-put", service="svc", digest=spec, text=text)
        self.assertEqual(unstaged("8", release), [])
        self.assertEqual(unstaged("8", sha256(b"other")), ["svc"])
        self.assertEqual(unstaged("9", release), ["svc"])
        self.assertEqual(unstaged("9", ""), [])

    def test_secrets_are_returned_only_for_their_spec_and_until_they_are_removed(self):
        digest = sha256(b"spec")
        self.client.ask("secrets-put", service="svc", spec_digest=digest, values={"key": "value"}, caller=CALLER)
        self.assertEqual(self.client.ask("secrets-get", service="svc", spec_digest=digest)["values"], {"key": "value"})
        self.assertEqual(self.refusal("secrets-get", service="svc", spec_digest=sha256(b"other")), "not-found")
        self.client.ask("secrets-remove", service="svc", caller=CALLER)
        self.assertEqual(self.refusal("secrets-get", service="svc", spec_digest=digest), "not-found")

    def test_a_trim_removes_the_other_specs_with_their_secrets(self):
        texts = [json.dumps({"format": 1, "number": number}) for number in range(2)]
        old, kept = digests = [sha256(text.encode()) for text in texts]
        for digest, text in zip(digests, texts):
            self.client.ask("spec-put", service="svc", digest=digest, text=text)
            self.client.ask("secrets-put", service="svc", spec_digest=digest, values={"key": "value"}, caller=CALLER)
        self.client.ask("specs-trim", service="svc", keep=[], keep_newest=2, caller=CALLER)
        self.client.ask("spec-get", service="svc", digest=old)
        self.client.ask("specs-trim", service="svc", keep=[kept], keep_newest=0, caller=CALLER)
        self.assertEqual(self.refusal("spec-get", service="svc", digest=old), "not-found")
        self.assertEqual(self.refusal("secrets-get", service="svc", spec_digest=old), "not-found")
        self.assertEqual(self.client.ask("spec-get", service="svc", digest=kept)["text"], texts[1])

    def test_only_an_image_is_shared(self):
        digest = self.client.push("svc", "8", {"bin/run": (PROGRAM, True)}, None)["digest"]
        self.assertEqual(self.refusal("image-share", service="twin", version="8", digest=digest, processes=["svc"]),
                         "not-found")

    def test_an_instance_without_data_has_none_to_read_and_copies_are_fenced(self):
        self.assertTrue(self.client.ask("data-info", instance=SVC).get("empty", True))
        self.assertEqual(self.refusal("data-read", instance=SVC, caller=CALLER), "not-found")
        self.client.ask("fence", service="svc", caller={**CALLER, "token": 7})
        older = {**CALLER, "token": 6}
        for op in ("data-read", "data-write", "data-commit"):
            self.assertEqual(self.refusal(op, instance=SVC, digest=sha256(b""), caller=older), "locked")

    def test_settings_are_kept_and_a_port_without_a_listener_is_free_and_silent(self):
        hooks = [{"on": ["crash"], "argv": ["/bin/true"]}]
        self.client.ask("hooks", hooks=hooks)
        self.client.ask("views", views=[])
        self.assertEqual(self.client.ask("settings")["hooks"], hooks)
        self.assertEqual(self.client.ask("stale-views", service="svc").get("stale", []), [])
        ports = list(self.client.ask("allocate", instance=SVC, ports=[{"name": "main"}], pool_low=21000,
                                     pool_high=29999, caller=CALLER)["ports"].values())
        self.assertEqual(self.client.ask("ports", ports=ports).get("taken", []), [])
        self.assertEqual(self.client.ask("reach", address="127.0.0.1", ports=ports).get("answering", []), [])


class Real(Contract, ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def test_release_remove_takes_only_an_unused_release_with_that_digest(self):
        self.generation()
        running, = self.client.items("releases", service="svc")
        digest = self.client.push("svc", "8", {"bin/run": (PROGRAM, True)}, None)["digest"]
        self.client.push("svc", "9", {"bin/run": (PROGRAM, True)}, None)
        self.assertEqual(self.refusal("release-remove", service="svc", version=running["version"],
                                      digest=running["digest"], caller=CALLER), "refused")
        self.client.ask("release-remove", service="svc", version="9", digest=sha256(b"other"), caller=CALLER)
        self.client.ask("release-remove", service="svc", version="8", digest=digest, caller=CALLER)
        self.assertEqual({one["version"] for one in self.client.items("releases", service="svc")},
                         {running["version"], "9"})


class FakeClient:
    def __init__(self, process):
        self.process = process

    def answer(self, op, fields):
        print(json.dumps({"op": op, **fields}), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline())
        if "error" in answer["reply"]:
            raise ShimError(answer["reply"]["error"])
        return answer

    def ask(self, op, **fields):
        return self.answer(op, fields)["reply"]

    def items(self, op, **fields):
        return self.answer(op, fields)["items"]

    def push(self, service, version, files, digest):
        entries = [{"path": path, "sha256": sha256(content), "size": len(content), "executable": executable}
                   for path, (content, executable) in files.items()]
        digest = digest or release_digest(entries)
        return {**self.ask("push", service=service, version=version, digest=digest, files=entries), "digest": digest}


class Fake(Contract, unittest.TestCase):
    def setUp(self):
        command = [os.path.join(BUILD_DIR, "tests/sim/ops/ops_sim"), "shim"]
        process = self.enterContext(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.client = FakeClient(process)


if __name__ == "__main__":
    unittest.main()
