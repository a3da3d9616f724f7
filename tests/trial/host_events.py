"""The events that happen to hosts. Each takes the Year."""

import contextlib
import datetime
import time

import changes
from record import Span
from team import Breach
from world import SPARE_HOST

OLDEST_SNAPSHOT = 300  # seconds: two scheduled times, and one minute to make the backup


def busy_host(year):
    service = year.random.choice(["postgres", "shop-web", "shop-worker", "shop-report", "clusterctl-ingress"])
    return year.random.choice(year.hosts_of(service))


@contextlib.contextmanager
def any_change(year, excuse=None):
    """Nothing is excused before the block, in which the fault strikes."""
    with year.meanwhile(year.random.choice(changes.REPEATABLE)):
        if excuse:
            excuse.start = time.time()
        yield


def reboot(year):
    host = busy_host(year)
    with year.disturbance(f"a reboot of host{host}") as excuse, any_change(year, excuse):
        year.bed.shutdown(host)
        year.bed.boot(host)


def power_loss(year):
    host, database = busy_host(year), year.hosts_of("postgres")
    with year.disturbance(f"a power loss of host{host}") as excuse:
        with any_change(year, excuse):
            year.bed.kill(host)
            year.let_it_last(time.time())
        if host not in database:  # then failover is enough
            year.on_call.served("version")
            year.on_call.await_call("charge", time.time())
        year.bed.boot(host)


def rollback_while_a_host_is_dead(year):
    year.world.pipeline.run(changes.new_deploy(year)[1])
    host = year.random.choice(sorted(set(year.hosts_of("shop")) - set(year.hosts_of("postgres"))))
    with year.disturbance(f"a power loss of host{host} before a rollback"):
        year.bed.kill(host)
        year.change(year.operator(), f"rollback shop {year.version}")
        changes.expect_served(year, "version", year.version)
        year.bed.boot(host)


def full_disk(year):
    host = busy_host(year)
    with year.disturbance(f"a full disk on host{host}") as excuse:
        with any_change(year, excuse):
            year.bed.exec(host, "fallocate -l 2G /opt/filler; ! cat /dev/zero >>/opt/filler")
            year.let_it_last(time.time())
        year.bed.exec(host, "rm /opt/filler && sync -f /opt")  # or a power loss would bring it back


def firewall_reload(year):
    with any_change(year):
        for host in year.world.hosts:
            year.bed.exec(host, "nft -f /etc/nftables.conf")


def new_host(year):
    operator = year.operator()
    with operator.edit("cluster.yaml") as keys:
        keys["hosts"][f"host{SPARE_HOST}"] = {"address": year.bed.addr(SPARE_HOST)}
    year.world.hosts.append(SPARE_HOST)
    for line in f"bootstrap host{SPARE_HOST}", "apply", f"migrate shop-worker/0 --to host{SPARE_HOST}":
        operator.run(line)
    changes.pipeline_release(year)


def drain(year):
    [database] = year.hosts_of("postgres")
    host = year.random.choice([database, busy_host(year)])
    with year.disturbance("a move of the database") if host == database else contextlib.nullcontext():
        year.operator().run(f"drain host{host} --leave")
    changes.pipeline_release(year)
    year.operator().run("data backup postgres")
    year.operator().run(f"undrain host{host} --back")


def restore_as_advised(year, lost_at):
    operator = year.world.operators[0].pull()
    snapshots = operator.ask("data list postgres")["backups"][0]["snapshots"]
    steps = [step for problem in year.on_call.problems() if problem["kind"] == "host"
             for step in year.on_call.repairs_of(problem)]
    output = "".join(done.stdout + done.stderr for done in map(year.on_call.paste, steps))
    newest = max(snapshots, key=lambda one: one["at"])
    if newest["id"][:8] not in output:
        raise Breach(f"the advice has not restored the newest snapshot, {newest}: {output}")
    saved_at = datetime.datetime.fromisoformat(newest["at"]).timestamp()
    if lost_at - saved_at > OLDEST_SNAPSHOT:
        raise Breach(f"the newest snapshot is {lost_at - saved_at:.0f} s older than the loss")
    year.record.restores.append(Span(saved_at, lost_at))


def replace_host(year, dead):
    """As docs/recipes/replace-host.md says, with a host that the cluster has already."""
    world, operator = year.world, year.operator()
    heir = year.random.choice([host for host in world.hosts if host not in world.members])
    old, new = f"host{dead}", f"host{heir}"

    def replace(hosts, gone, instead):
        hosts[:] = [instead if one == gone else one for one in hosts]

    operator.run(f"registry members replace {old} {new}")
    with operator.edit("cluster.yaml") as keys:
        for hosts in keys["registry"]["hosts"], keys["ingress"]["hosts"], keys["groups"]["database"]:
            replace(hosts, old, new)
    operator.run("apply --skip-unreachable", expect=[0, 4])
    operator.run(f"drain {old} --skip-unreachable", expect=[0, 4])
    with operator.edit("cluster.yaml") as keys:
        del keys["hosts"][old]
    operator.run("serve --install")
    for hosts in world.outside.proxies, world.members:
        replace(hosts, dead, heir)
    world.hosts.remove(dead)


def loss_of_the_database_host(year):
    changes.pipeline_release(year)
    [host] = year.hosts_of("postgres")
    with year.disturbance(f"the loss of host{host}, which had the database"):
        year.bed.kill(host)
        year.let_it_last(lost_at := time.time())
        restore_as_advised(year, lost_at)
        replace_host(year, host)


EVENTS = [reboot, power_loss, rollback_while_a_host_is_dead, full_disk, firewall_reload, new_host, drain,
          loss_of_the_database_host]
