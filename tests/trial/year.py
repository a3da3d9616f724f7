"""The state that the events of one run share."""

import concurrent.futures
import contextlib
import random
import time

import judge
from harness import wait_for
from on_call import OnCall


class Year:
    def __init__(self, world, visitors):
        self.world, self.record, self.bed = world, world.record, world.bed
        self.on_call = OnCall(world, visitors)
        self.random = random.Random()
        self.version = None  # of the shop; None while any good one will do
        self.is_disturbed, self.unfinished = False, []

    def live_through(self, event, seed):
        self.random.seed(f"{seed} {event.__name__}")
        self.record.say(event.__name__)
        event(self)
        self.world.outside.accepted_keys = {self.world.secrets["PAYMENT_KEY"]}
        self.check()

    def check(self):
        self.version = self.on_call.check_all_is_well(self.version)

    def operator(self):
        return self.random.choice(self.world.operators).pull()

    def hosts_of(self, service):
        instances = self.world.operators[0].pull().ask(f"status {service}")["instances"]
        return sorted({int(one["host"].removeprefix("host")) for one in instances})

    def change(self, user, line):
        """It must succeed. If a fault is in its way, it takes the option that it advises, or is repeated afterwards."""
        if not self.is_disturbed:
            if user.run(line, expect=[0, 7]).returncode == 7:  # a colleague's change has outdated its plan
                user.run(line)
            return
        done = user.run(line, expect=None)
        if done.returncode != 0 and "--skip-unreachable" in done.stderr:
            done = user.run(f"{line} --skip-unreachable", expect=None)
        if done.returncode != 0:
            self.unfinished.append((user, line))
            self.record.remarks.append(f"repeated after exit {done.returncode}: {line.partition(' --')[0]}")

    @contextlib.contextmanager
    def disturbance(self, reason):
        """Requests may fail until the block has removed the cause, and no problem is left."""
        self.record.say(f"  {reason}")
        self.is_disturbed = True
        with self.record.excuse(reason) as excuse:
            yield excuse
            self.on_call.repair()
            self.on_call.served("version")
        self.is_disturbed = False
        while self.unfinished:
            self.change(*self.unfinished.pop(0))

    @contextlib.contextmanager
    def meanwhile(self, event):
        """The block begins at a random time into the event."""
        head_start = self.random.choice([0, self.random.uniform(1, 12), self.random.uniform(1, 12)])
        self.record.say(f"  meanwhile: {event.__name__}")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(event, self)
            concurrent.futures.wait([running], head_start)
            yield
            running.result()

    def let_it_last(self, since):
        """Until failover has had its time, and visitors have recovered or the rule for long outages applies."""
        def is_long_enough():
            outage = max(judge.outages(self.record), key=lambda one: one.end, default=None)
            return time.time() > since + 25 and (not outage or time.time() > outage.end + 20 or
                                                 outage.end > max(since, outage.start) + judge.MINUTE)
        wait_for(is_long_enough, 300, "the effect of the fault")
