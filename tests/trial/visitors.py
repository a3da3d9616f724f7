"""Visitors who write and read numbered orders over HTTPS, and a monitor that asks the masters for problems."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import random
import ssl
import threading
import time

from ingress_harness import fetch
from judge import PATIENCE
from record import Span

NAME = "shop.example.com"
COUNT = 4
FAILURES = (OSError, http.client.HTTPException)


class Browser(http.client.HTTPConnection):
    def __init__(self, outside, number):
        super().__init__(NAME)
        self.outside, self.number = outside, number
        self.context = ssl.create_default_context(cafile=outside.authority.root)

    def connect(self):
        plain = self.outside.connect_to_site(443, self.number)
        plain.settimeout(PATIENCE)
        self.sock = self.context.wrap_socket(plain, server_hostname=NAME)

    def ask(self, method, path):
        response = fetch(self, NAME, path, method)
        if response.status != 200:
            raise http.client.HTTPException(f"{response.status} {response.body[:200]}")
        return json.loads(response.body)


class Visitors(contextlib.ExitStack):
    def __init__(self, world):
        super().__init__()
        self.world, self.record = world, world.record
        self.numbers, self.finished = itertools.count(1), threading.Event()
        self.streaks = [[] for _ in range(COUNT)]  # each visitor's answers since its last failure, with their times
        pool = self.enter_context(concurrent.futures.ThreadPoolExecutor(COUNT + 1))
        for task in [pool.submit(self.monitor), *(pool.submit(self.visit, number) for number in range(COUNT))]:
            self.callback(task.result)
        self.callback(self.finished.set)

    def visit(self, number):
        with contextlib.closing(Browser(self.world.outside, number)) as browser:
            while not self.finished.wait(0.6):
                order = next(self.numbers)
                if self.request(browser, "POST", order):
                    self.record.acknowledged[order] = time.time()
                    earlier = random.choice(list(self.record.acknowledged))
                    if (answer := self.request(browser, "GET", earlier)) and not answer["orders"]:
                        self.record.missing.setdefault(earlier, time.time())
                if number >= COUNT // 2:  # the others keep their connections
                    browser.close()

    def request(self, browser, method, order):
        start = time.time()
        try:
            answer = browser.ask(method, f"/orders/{order}")
        except FAILURES as error:
            browser.close()
            self.streaks[browser.number] = []
            self.record.failures.append(Span(start, time.time(), repr(error)))
            self.record.note(f"visitor {browser.number} failed after {time.time() - start:.1f} s: {error!r}")
            return None
        self.record.answered += 1
        self.streaks[browser.number].append((start, answer))
        return answer

    def see(self, key, since):
        """The values in the answers since then, once every visitor has had six in a row. Otherwise an empty set."""
        latest = [[answer[key] for start, answer in streak[-6:] if start > since] for streak in self.streaks]
        return set(itertools.chain(*latest)) if all(len(values) == 6 for values in latest) else set()

    def read_all_orders(self):
        expected = set(self.record.acknowledged)
        with contextlib.closing(Browser(self.world.outside, 0)) as browser:
            for order in expected - set(browser.ask("GET", "/orders")["orders"]):
                self.record.missing.setdefault(order, time.time())

    def listed_problems(self):
        """None if no master answers."""
        context = ssl.create_default_context(cafile=self.world.master_certificate)
        headers = {"Authorization": f"Bearer {self.world.monitor_token}"}
        for address in self.world.masters():
            with contextlib.suppress(*FAILURES), \
                    contextlib.closing(http.client.HTTPSConnection(address, timeout=3, context=context)) as master:
                if (response := fetch(master, address, "/api/v1/problems", headers=headers)).status == 200:
                    return json.loads(response.body)["problems"]
        return None

    def monitor(self):
        spans = {}
        while not self.finished.wait(3):
            listed, now = [one["id"] for one in self.listed_problems() or []], time.time()
            for key in set(listed) - set(spans):
                self.record.problems.append(spans.setdefault(key, Span(now, text=key)))
            for key in set(spans) - set(listed):
                spans.pop(key).end = now
