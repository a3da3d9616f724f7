"""Waits until all is well again. Its only means of repair is the advice that clusterctl prints."""

import collections
import time

from harness import wait_for
from team import Breach

PATIENCE = 25  # seconds for which a problem may last before its advice is pasted, and again before the next
LONGEST_REPAIR = 240
ONLY_SHOW = ("status", "logs", "doctor", "events", "plan", "top", "alerts", "registry status", "data list")


class OnCall:
    def __init__(self, world, visitors):
        self.world, self.visitors = world, visitors

    def problems(self):
        status = self.world.operators[0].ask("status")
        return status.get("problems", [{"id": "status", "text": str(status), "kind": "no status", "next": []}])

    def paste(self, step):
        self.world.record.remarks.append(f"pasted: {step['command']}")
        first, second = self.world.operators
        line = step["command"].removeprefix("clusterctl ")
        done = first.run(line, expect=None)
        if done.returncode in (0, 4) and not line.startswith(ONLY_SHOW):
            # A second operator has had the same page.
            before = first.ask("status").get("services")
            again = second.pull().run(line, expect=None)
            if first.ask("status").get("services") != before or ": restored on " in again.stdout:
                raise Breach(f"a second '{line}' has done harm: {again.stdout}")
        return done

    @staticmethod
    def repairs_of(problem):
        return [step for step in problem["next"]
                if not step["command"].removeprefix("clusterctl ").startswith(ONLY_SHOW)]

    def repair(self, may_paste=True, ignored=None):
        self.world.operators[0].pull()
        seen, attempts, deadline = {}, collections.Counter(), time.time() + LONGEST_REPAIR

        def is_repaired():
            problems = [one for one in self.problems() if one["kind"] != ignored]
            if problems and time.time() > deadline:
                raise Breach(f"problems are left: {problems}")
            for problem in problems:
                if (key := problem["id"]) not in seen:
                    self.world.record.note(f"problem {key}: {problem['text']}")
                steps = self.repairs_of(problem) or problem["next"]
                if time.time() > seen.setdefault(key, time.time()) + PATIENCE and steps and may_paste:
                    self.paste(steps[attempts[key] % len(steps)])
                    attempts[key] += 1
                    del seen[key]
                    break
            return not problems

        wait_for(is_repaired, float("inf"))

    def served(self, key, since=None):
        since = since or time.time()
        return wait_for(lambda: self.visitors.see(key, since), 90, "answers for every visitor")

    def await_call(self, what, since):
        """Returns the version of the process that has made it."""
        calls = self.world.outside.last_calls
        wait_for(lambda: calls.get(what, (0,))[0] > since, 60, f"a {what} at the payment service")
        return calls[what][1]

    def check_all_is_well(self, version):
        """Returns the version that runs, which must be `version` unless that is None."""
        since = time.time()
        self.repair(may_paste=False)
        running = self.served("version") | {self.await_call(what, since) for what in ("charge", "report")}
        if (prices := self.served("price", since) - {None}) != {self.world.price}:
            raise Breach(f"the prices {prices} run, in place of {self.world.price}")
        if any(self.world.shows_secret(alert.text) for alert in list(self.world.record.alerts.values())):
            raise Breach("a secret is in an alert")
        if len(running) != 1 or not running <= ({version} if version else self.world.good_versions):
            raise Breach(f"the versions {running} run, in place of {version or 'one good one'}")
        self.visitors.read_all_orders()
        operator = self.world.operators[1].pull()
        if not operator.ask("plan").get("empty"):
            raise Breach("the plan is not empty:\n" + operator.run("plan", expect=None).stdout)
        wait_for(lambda: self.visitors.listed_problems() == [], 60, "the end of the masters' problems")
        return running.pop()
