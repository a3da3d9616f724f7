"""All that was seen from outside during a run. Times are seconds since the epoch."""

import contextlib
import dataclasses
import math
import time


@dataclasses.dataclass
class Span:
    start: float
    end: float = math.inf
    text: str = ""

    def overlaps(self, other):
        return self.start <= other.end and other.start <= self.end


class Record:
    def __init__(self, log):
        self.log, self.start = log, time.time()
        self.answered = 0
        self.failures = []      # the span of each failed request
        self.excuses = []       # spans in which requests may fail
        self.acknowledged = {}  # order → when
        self.missing = {}       # acknowledged order → when a visitor first did not find it
        self.restores = []      # spans from a snapshot to the loss of its host
        self.alerts = {}        # ID → the span from its arrival to that of its end
        self.problems = []      # the span in which the masters listed each
        self.remarks = []       # each command that had to be repeated, and each pasted advice

    def clock(self, when):
        return "{:02.0f}:{:04.1f}".format(*divmod(round(when - self.start, 1), 60))

    def note(self, text):
        self.log.write(f"{self.clock(time.time())} {text.rstrip()}\n")

    def say(self, text):
        self.note(f"== {text}")
        print(self.clock(time.time()), text, flush=True)

    def add_alert(self, alert):
        self.note(f"alert {alert['status']}: {alert['event']}: {alert['text']}")
        if alert["event"] == "test":
            return
        span = self.alerts.setdefault(alert["id"], Span(time.time(), text=alert["text"]))
        if alert["status"] != "firing":
            span.end = time.time()

    @contextlib.contextmanager
    def excuse(self, reason):
        self.excuses.append(span := Span(time.time(), text=reason))
        yield span
        span.end = time.time()
