"""Operations on the fleet, each while a replica or a host may already be broken. See README.md."""

import contextlib
import random

from fleet import GIBIBYTES, SERVICES, Fleet
from harness import wait_for

MAY_FAIL_WITH = (2, 3, 4, 5, 77)


def host_number(instance):
    return int(instance["host"].removeprefix("host"))


# ---- Faults. Each breaks one instance, or its host, until its block ends. ----

@contextlib.contextmanager
def nothing(_fleet, _instance):
    yield


@contextlib.contextmanager
def marked(fleet, instance, kind):
    path = f"/flags/{kind}-{instance['service']}"
    fleet.c.bed.exec(host_number(instance), "touch", path)
    yield
    fleet.c.bed.exec(host_number(instance), "rm", path)


def failing_checks(fleet, instance):
    return marked(fleet, instance, "sick")


@contextlib.contextmanager
def crash_loop(fleet, instance):
    with marked(fleet, instance, "crash"):
        fleet.c.bed.exec(host_number(instance), "kill", "-KILL", str(instance["pid"]))
        yield
    fleet.run(f"start {instance['service']}")  # a lower count may have removed the instance


@contextlib.contextmanager
def frozen_process(fleet, instance):
    fleet.c.bed.exec(host_number(instance), "kill", "-STOP", str(instance["pid"]))
    yield
    fleet.c.bed.exec(host_number(instance), "kill", "-CONT", str(instance["pid"]), check=False)  # it may be replaced


@contextlib.contextmanager
def power_loss(fleet, instance):
    fleet.c.bed.kill(host := host_number(instance))
    yield
    fleet.c.bed.boot(host)
    fleet.set_memory(host)
    fleet.c.await_host(host)


@contextlib.contextmanager
def cut_host(fleet, instance):
    fleet.c.bed.cut(host := host_number(instance))
    yield
    fleet.c.bed.heal(host)
    fleet.c.await_host(host)


FAULTS = [nothing, failing_checks, crash_loop, frozen_process, power_loss, cut_host]


# ---- Operations. Each returns its commands, any of which can be repeated. `peer` is an instance that works. ----

def upgrade(fleet, service, _peer):
    fleet.versions[service] = fleet.new_release(service)
    return [f"deploy {service} {fleet.versions[service]}"]


def upgrade_and_roll_back(fleet, service, _peer):
    return [f"deploy {service} {fleet.new_release(service)}", f"rollback {service} {fleet.versions[service]}"]


def deploy_a_bad_release(fleet, service, _peer):
    return [f"deploy {service} {fleet.new_release(service, '-bad')}", f"deploy {service} {fleet.versions[service]}"]


def edit_all_services(fleet, _service, _peer):
    fleet.write_manifests(len(fleet.requests()))  # a value that it has not had
    return ["apply --parallel 10"]


def restart_a_service(_fleet, service, _peer):
    return [f"restart {service}"]


def restart_a_host(_fleet, _service, peer):
    return [f"restart --host {peer['host']} --parallel 10"]


def drain_a_host(_fleet, _service, peer):
    return [f"drain {peer['host']}", f"undrain {peer['host']} --back"]


def drain_an_instance(_fleet, _service, peer):
    return [f"drain {peer['instance']}", f"undrain {peer['instance']}"]


def scale(_fleet, service, _peer):
    return [f"scale {service} {len(GIBIBYTES) - 1}", f"scale {service} --reset"]


def stop_a_service(_fleet, service, _peer):
    """Only by --only: it shows that the client notices an outage."""
    return [f"stop {service}", f"start {service}"]


EVENTS = [upgrade, upgrade_and_roll_back, deploy_a_bad_release, edit_all_services, restart_a_service, restart_a_host,
          drain_a_host, drain_an_instance, scale]
BY_NAME = {event.__name__: event for event in [*EVENTS, stop_a_service]}


def success_of(command):
    return 3 if command.endswith("-bad") else 0


def live_through(fleet, event, fault, dice):
    service = dice.choice(SERVICES)
    instances = fleet.instances(service)
    victim = dice.choice(instances)
    peer = dice.choice([one for one in instances if one["host"] != victim["host"]] or instances)
    option = dice.choice(["", " --skip-unreachable"]) if fault in (power_loss, cut_host) else ""
    fleet.record.say(f"{event.__name__}: {service}, with {fault.__name__} at {victim['instance']} on {victim['host']}")
    left = event(fleet, service, peer)
    with fault(fleet, victim):
        fleet.await_requests()
        while left:
            accepted = (success_of(left[0]), *(() if fault is nothing else MAY_FAIL_WITH))
            if fleet.run(left[0] + ("" if left[0].startswith("undrain") else option), accepted) != accepted[0]:
                break
            left.pop(0)
    if left:
        wait_for(lambda: all(one["state"] == "ready" for one in fleet.instances(service)), 180, "the end of the fault")
        fleet.run("sync")  # a host that has returned may still run old copies, which hold fixed ports
    for command in left:
        fleet.record.say(f"  after the repair: {command}")
        fleet.run(command, (success_of(command),))
    wait_for(fleet.is_whole, 180, "every service at its version, and an empty plan")
    fleet.await_requests()


def run(record, seed, events):
    """Returns the breaches."""
    dice, breaches = random.Random(seed), []
    faults = dice.sample(FAULTS, len(FAULTS))
    with Fleet(record) as fleet:
        fleet.set_up()
        judged = 0
        for number, event in enumerate(events):
            live_through(fleet, event, nothing if event is stop_a_service else faults[number % len(faults)], dice)
            requests = fleet.requests()[judged:]
            judged += len(requests)
            if failed := [line for line in requests if not line.startswith("answered")]:
                breaches.append(f"{event.__name__}: {len(failed)} of {len(requests)} requests; the first {failed[0]}")
        record.say(f"{judged} requests")
    return breaches
