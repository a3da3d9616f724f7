"""One-off runs and stored secrets, on a real shim."""

import json
import os
import pwd
import shutil
import signal
import stat
import unittest

from shim_harness import CALLER, DATA, REPLY, ShimError, ShimTest, alive, read, read_bytes, sha256, wait_until

TOOL = b'#!/bin/sh\neval "$1"\n'
UNTIL_GO = "echo $$; until [ -e go ]; do sleep 0.02; done; "


class Runs(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect(60)
        files = {"tool": (TOOL, True), "echo": (read_bytes(shutil.which("echo")), True)}
        self.spec = {"service": "svc", "index": 0, "generation": 0, "version": "1.0", "spec_digest": "",
                     "release_digest": self.client.push("svc", "1.0", files)["digest"], "argv": ["tool"], "env": {},
                     "ports": {}, "config": [], "ready": {"kind": "none"}, "start_timeout": 5000,
                     "restart": {"when": "always", "backoff_min": 50, "backoff_max": 400, "limit_count": 10,
                                 "limit_window": 60000},
                     "stop_signal": 15, "stop_grace": 200, "log_max_size": 1 << 20, "log_keep": 3}
        self.instance_dir = f"{self.root}/services/svc/instances/0"

    def begin(self, script, **fields):
        return self.client.begin("run", **{"id": "r1", "spec": self.spec, "argv": ["tool", script], "caller": CALLER,
                                           **fields})

    def collect(self, number):
        """Returns the result, stdout and stderr."""
        output = {b"O": [], b"E": []}
        while (frame := self.client.frame_of(number))[0] != REPLY:
            if frame[0] == DATA:
                output[frame[1][:1]].append(frame[1][1:])
        reply = json.loads(frame[1])
        if "error" in reply:
            raise ShimError(reply["error"])
        return reply, b"".join(output[b"O"]).decode(), b"".join(output[b"E"]).decode()

    def run_script(self, script, **fields):
        return self.collect(self.begin(script, **fields))

    def start_and_get_pid(self, script, **fields):
        number = self.begin(script, **fields)
        while (frame := self.client.frame_of(number))[0] != DATA:
            self.assertNotEqual(frame[0], REPLY, frame[1])
        return int(frame[1][1:])

    def await_run(self, run_id="r1"):
        return self.collect(self.client.begin("run-await", service="svc", id=run_id))

    def test_runs_with_the_environment_and_config_of_the_spec(self):
        conf = f"{self.instance_dir}/generations/0/conf"
        self.spec.update(env={"CONF": conf + "/a"}, config=[{"path": "a", "mode": "0600", "content": "hunter2\n"}])
        if os.getuid() == 0:
            self.spec["user"] = "nobody"
        result, out, err = self.run_script('cat "$CONF"; id -un; pwd; echo "$CLUSTERCTL_RUN" >&2; exit 3 # hunter2')
        user = self.spec.get("user", pwd.getpwuid(os.getuid()).pw_name)
        self.assertEqual((result["end"], result["exit_status"], err), ("exited", 3, "r1\n"))
        self.assertEqual(out.split(), ["hunter2", user, self.instance_dir + "/data"])
        self.assertEqual(self.run_script("", argv=["echo", "binary"])[1], "binary\n")
        self.assertEqual(len(self.run_script("head -c 5000000 /dev/zero")[1]), 5000000)
        self.assertEqual(self.run_script("kill -9 $$")[0]["signal"], 9)
        self.assertNotIn("hunter2", json.dumps(self.client.items("events")))
        self.assertEqual(self.client.items("status"), [])
        wait_until(lambda: not os.listdir(f"{self.root}/commands/svc"), what="removal of the rendering")

    def test_follows_the_release_settings_of_the_spec(self):
        self.spec.update(shared=["uploads"], workdir=".")
        self.assertEqual(self.run_script("echo hi > uploads/file")[0]["exit_status"], 0)
        self.assertEqual(read(f"{self.instance_dir}/data/uploads/file"), "hi\n")
        self.spec.update(shared=[], workdir="", no_release=True, version="none", release_digest="")
        self.assertEqual(self.run_script("", argv=["sh", "-c", "echo from PATH"])[1], "from PATH\n")

    def test_names_a_missing_interpreter(self):
        pushed = self.client.push("svc", "2.0", {"tool": (b"#!/no/such/shell\n", True)})
        self.spec.update(version="2.0", release_digest=pushed["digest"])
        result, _, err = self.run_script("")
        self.assertEqual(result["exit_status"], 127)
        self.assertIn("/no/such/shell", err)

    def test_a_timeout_ends_a_command_that_ignores_sigterm(self):
        result = self.run_script("trap '' TERM; sleep 1000", timeout=200)[0]
        self.assertEqual(result["end"], "timed-out")

    def test_an_interactive_run_ends_with_its_client(self):
        child = self.start_and_get_pid("sleep 1000 & echo $!; wait")
        self.client.close()
        wait_until(lambda: not alive(child))

    def test_a_detached_run_outlives_the_shim_and_runs_once(self):
        script = UNTIL_GO + "echo once >> count; echo done >&2; exit 4"
        pid = self.start_and_get_pid(script, detached=True, timeout=300000)
        self.kill_shim()
        self.client = self.connect(60)
        again = self.begin(script, detached=True)
        open(f"{self.instance_dir}/data/go", "w").close()
        for result, out, _ in (self.collect(again), self.await_run()):
            self.assertEqual((result["end"], result["exit_status"]), ("exited", 4))
            self.assertEqual((out, result["last_lines"]), (f"{pid}\ndone\n", [str(pid), "done"]))
        self.assertEqual(read(f"{self.instance_dir}/data/count"), "once\n")
        wait_until(lambda: sorted(os.listdir(f"{self.root}/commands/svc/r1")) == ["output", "result", "uses"])

    def test_a_run_whose_keeper_died_is_lost_and_does_not_go_on(self):
        pid = self.start_and_get_pid(UNTIL_GO, detached=True, timeout=300000)
        os.kill(int(read(f"/proc/{pid}/stat").rsplit(")", 1)[1].split()[1]), signal.SIGKILL)
        result = self.await_run()[0]
        self.assertEqual((result["end"], result["last_lines"]), ("lost", [str(pid)]))
        wait_until(lambda: not alive(pid))

    def test_stored_output_and_results_are_bounded(self):
        result, out, _ = self.run_script("head -c 9000000 /dev/zero; echo; echo last", detached=True)
        self.assertEqual(result["last_lines"][-1], "last")
        self.assertIn("bytes of output were skipped", out)
        self.assertLess(len(out), 5000000)
        for number in range(11):
            self.run_script("", id=f"next-{number}", detached=True)
        wait_until(lambda: len(os.listdir(f"{self.root}/commands/svc")) == 10)
        self.assertEqual(self.await_run("next-10")[0]["end"], "exited")

    def test_refuses_bad_requests(self):
        self.client.ask("fence", service="svc", caller=dict(CALLER, token=7))
        for fields, message in (({"caller": dict(CALLER, token=6)}, "locked"), ({"id": "../x"}, "not a run ID"),
                                ({"argv": []}, "nothing to run"), ({"timeout": -1}, "timeout"),
                                ({"argv": ["no-such-file"]}, "no-such-file"),
                                ({"spec": dict(self.spec, version="2.0")}, "not installed")):
            with self.subTest(message), self.assertRaisesRegex(ShimError, message):
                self.run_script("", detached=True, **fields)
        with self.assertRaisesRegex(ShimError, "not-found"):
            self.await_run()
        changed = f"{self.root}/services/svc/1.0/echo"
        os.chmod(changed, 0o755)
        os.truncate(changed, 1)
        with self.assertRaisesRegex(ShimError, "refused.*was modified"):
            self.run_script("")


class Secrets(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def put(self, digest, value, token=0):
        self.client.ask("secrets-put", service="svc", spec_digest=digest, values={"db": value},
                        caller=dict(CALLER, token=token))

    def get(self, digest=""):
        try:
            return self.client.ask("secrets-get", service="svc", spec_digest=digest)["values"]["db"]
        except ShimError as error:
            return error.code

    def test_keeps_the_values_of_each_spec_privately(self):
        old, new = sha256(b"old"), sha256(b"new")
        self.put(old, "hunter1")
        self.put(new, "hunter2", token=7)
        self.assertEqual([self.get(old), self.get(), self.get(sha256(b"")), self.get("../x")],
                         ["hunter1", "hunter2", "not-found", "bad-input"])
        with self.assertRaisesRegex(ShimError, "locked"):
            self.put(new, "stale", token=6)
        path = f"{self.root}/shim/secrets/svc/{new}"
        self.assertEqual([stat.S_IMODE(os.stat(p).st_mode) for p in (path, os.path.dirname(path))], [0o600, 0o700])
        self.assertNotIn("hunter", json.dumps(self.client.items("events")))
        os.truncate(path, os.path.getsize(path) - 3)
        with self.assertRaisesRegex(ShimError, "damaged") as raised:
            self.client.ask("secrets-get", service="svc")
        self.assertNotIn("hunter", raised.exception.message)
        self.client.ask("secrets-remove", service="svc", caller=CALLER)
        self.assertEqual(os.listdir(f"{self.root}/shim/secrets"), [])

    def test_prune_removes_the_values_with_their_spec(self):
        digests = [sha256(text) for text in (b"a", b"b", b"c")]
        for digest in digests:
            self.put(digest, digest)
        self.client.ask("prune", service="svc", dry_run=True, caller=CALLER)
        self.client.ask("prune", service="svc", keep_specs=digests[:1], caller=CALLER)
        self.assertEqual([self.get(digest) for digest in digests], [digests[0], "not-found", digests[2]])
        self.client.ask("prune", service="svc", caller=CALLER)
        self.assertEqual(self.get(), "not-found")


if __name__ == "__main__":
    unittest.main()
