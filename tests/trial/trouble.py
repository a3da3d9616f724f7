"""Trouble that passes. Each event must end without a command, and open at most two alerts. Each takes the Year."""

import concurrent.futures
import contextlib
import http.client
import os
import signal
import subprocess
import time
from pathlib import Path

import outside
from harness import wait_for
from ingress_harness import fetch
from judge import PATIENCE
from team import Breach
from visitors import FAILURES, NAME, Browser
from world import CATALOG

MOST_ALERTS = 2
BARE_PORTS = (8101, 8102)
# Requests a second, and for how many seconds. The two instances can answer 10, so a visitor soon waits 9 to 11 s.
PEAK = ((20, 9), (10.2, 45))


@contextlib.contextmanager
def passing(year, name, fails_requests=False):
    known = set(year.record.alerts)
    with year.record.excuse(name) if fails_requests else contextlib.nullcontext():
        yield
        year.on_call.repair(may_paste=False, ignored="crashing")
        year.on_call.served("version")
    for what in "charge", "report":
        year.on_call.await_call(what, time.time())
    opened = [span.text for key, span in list(year.record.alerts.items()) if key not in known]
    year.record.remarks.append(f"{len(opened)} alerts for {name}")
    if len(opened) > MOST_ALERTS:
        raise Breach(f"{name} has opened these alerts: {opened}")
    # All works again. The problem `crashing` would only be listed for ten more minutes.
    for service in {one["service"] for one in year.on_call.problems() if one["kind"] == "crashing"}:
        year.operator().run(f"restart {service}")


def is_answered(connection, page):
    with contextlib.suppress(*FAILURES), contextlib.closing(connection):
        return fetch(connection, NAME, f"/catalog/{page}").status == 200
    return False


def visit(year, page, number=0):
    return is_answered(Browser(year.world.outside, number), page)


def send_load(phases, request):
    """Visitors arrive whether or not earlier ones were served. Returns the arrival times of those that failed."""
    visits, start, due = [], time.monotonic(), 0
    with concurrent.futures.ThreadPoolExecutor(400) as pool:
        for rate, seconds in phases:
            for _ in range(int(rate * seconds)):
                due += 1 / rate
                time.sleep(max(0, start + due - time.monotonic()))
                visits.append((due, pool.submit(request, len(visits))))
    return [round(arrival, 1) for arrival, answered in visits if not answered.result()]


@contextlib.contextmanager
def bare_catalog(year):
    """The same program without clusterctl. Yields a function that visits it."""
    def visit_bare(number, page="page"):
        port = BARE_PORTS[number % len(BARE_PORTS)]
        return is_answered(http.client.HTTPConnection(year.world.outside.address, port, timeout=PATIENCE), page)

    with contextlib.ExitStack() as stack:
        for number, port in enumerate(BARE_PORTS):
            command = year.bed.exec_command(outside.HOST, "env", f"PORT={port}", "/usr/bin/python3", "-Sc", CATALOG)
            stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE)).stdout.readline()
            stack.callback(visit_bare, number, "crash")
        yield visit_bare


def compare_in_a_peak(year, name, meanwhile=lambda: None):
    with passing(year, name), bare_catalog(year) as visit_bare, concurrent.futures.ThreadPoolExecutor(2) as pool:
        loads = [pool.submit(send_load, PEAK, one) for one in (lambda number: visit(year, "page", number), visit_bare)]
        concurrent.futures.wait(loads, PEAK[0][1])
        meanwhile()
        ours, bare = (load.result() for load in loads)
        year.record.remarks.append(f"{len(ours)} requests failed in {name}, and {len(bare)} without clusterctl")
        if len(ours) > len(bare):
            raise Breach(f"{year.record.remarks[-1]}; their seconds: {ours}")


def peak(year):
    compare_in_a_peak(year, "a peak")


def deploy_during_a_peak(year):
    line = "deploy catalog {} --from {}".format(*year.world.build_catalog())
    compare_in_a_peak(year, "a peak with a deploy", lambda: year.operator().run(line))


def payment_outage(year):
    with passing(year, "two minutes without the payment service"):
        year.world.outside.payments_return = time.time() + 120
        wait_for(lambda: time.time() > year.world.outside.payments_return, 180, "the end of the outage")


def signal_tree(pid, number):
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(pid, number)
        for thread in Path(f"/proc/{pid}/task").iterdir():
            for child in (thread / "children").read_text().split():
                signal_tree(int(child), number)


def frozen_host(year):
    host = year.random.choice(sorted(set(year.hosts_of("shop-web")) - set(year.hosts_of("postgres"))))
    with passing(year, f"20 s in which host{host} is frozen", fails_requests=True):
        year.bed.cut(host)
        signal_tree(init := year.bed.pid(host), signal.SIGSTOP)
        try:
            time.sleep(20)
        finally:
            signal_tree(init, signal.SIGCONT)
        year.bed.heal(host)


def hanging_instance(year):
    def restarts():
        return sum(one["restarts"] for one in year.operator().ask("status catalog")["instances"])

    with passing(year, "a hanging instance"):
        before = restarts()
        failed = send_load([(6, 30)], lambda number: visit(year, "front" if number else "hang", number))
        year.record.remarks.append(f"a hanging instance got requests for {max(failed)} s")
        if max(failed) > 10:
            raise Breach(year.record.remarks[-1])
        wait_for(lambda: restarts() > before, 90, "the restart of the hanging instance")
        send_load([(6, 10)], lambda number: visit(year, "front", number))


def crashing_request(year):
    with passing(year, "a request that crashes its server"):
        send_load([(5, 40)], lambda number: visit(year, "front" if number % 5 else "crash", number))
        wait_for(lambda: not send_load([(6, 10)], lambda number: visit(year, "front", number)), 120, "the catalog")


EVENTS = [peak, deploy_during_a_peak, payment_outage, frozen_host, hanging_instance, crashing_request]
