"""Waits until all is well again. Its only means of repair is the advice that clusterctl prints."""

import collections
import time

from harness import wait_for
from team import Breach

PATIENCE = 25  # seconds for which a problem may last before its advice is pasted, and again before the next
LONGEST_REPAIR = 240
ONLY_SHOW = ("logs", "doctor", "events", "plan", "top", "alerts", "registry status", "data list")


class OnCall:
    def __init__(self, world, visitors):
        self.world, self.visitors = world, visitors

    def problems(self):
        status = self.world.operators[0].ask("status")
        return status.get("problems", [{"id": "status", "text": str(status), "kind": "no status", "next": []}])

    def paste(self, step):
        return self.world.operators[0].run(step["command"].removeprefix("clusterctl "), expect=None)

    @staticmethod
    def repairs_of(problem):
        return [step for step in problem["next"]
                if not step["command"].removeprefix("clusterctl ").startswith(ONLY_SHOW)]

    def repair(self):
        self.world.operators[0].pull()
        seen, attempts, deadline = {}, collections.Counter(), time.time() + LONGEST_REPAIR

        def is_repaired():
            problems = self.problems()
            if problems and time.time() > deadline:
                raise Breach(f"the advice leaves problems: {problems}")
            for problem in problems:
                if (key := problem["id"]) not in seen:
                    self.world.record.note(f"problem {key}: {problem['text']}")
                steps = self.repairs_of(problem) or problem["next"]
                if steps and time.time() > seen.setdefault(key, time.time()) + PATIENCE:
                    self.paste(steps[attempts[key] % len(steps)])
                    attempts[key] += 1
                    del seen[key]
                    break
            return not problems

        wait_for(is_repaired, float("inf"))

    def served(self, key):
        since = time.time()
        return wait_for(lambda: self.visitors.see(key, since), 90, "answers for every visitor")

    def check_all_is_well(self, version):
        """Returns the version that runs, which must be `version` unless that is None."""
        since, calls = time.time(), self.world.outside.last_calls
        self.repair()
        running = self.served("version")
        for what in "charge", "report":
            wait_for(lambda: calls.get(what, (0,))[0] > since, 60, f"a {what} at the payment service")
            running.add(calls[what][1])
        if len(running) != 1 or not running <= ({version} if version else self.world.good_versions):
            raise Breach(f"the versions {running} run, in place of {version or 'one good one'}")
        self.visitors.read_all_orders()
        operator = self.world.operators[1].pull()
        if not operator.ask("plan").get("empty"):
            raise Breach("the plan is not empty:\n" + operator.run("plan", expect=None).stdout)
        wait_for(lambda: self.visitors.listed_problems() == [], 60, "the end of the masters' problems")
        return running.pop()
