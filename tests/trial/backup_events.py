"""The events that happen to the backups. Each takes the Year."""

import shutil
import time

import outside
import yaml
from backups import PASSWORD, VAULT, trust_vault
from harness import wait_for
from team import Breach, Operator


def backups_of(operator):
    return operator.ask("data list postgres")["backups"][0]


def second_cluster(world):
    """Returns its operator. It has production's name, repository and database, on the host that has the repository."""
    driller = Operator(world, "driller")
    inventory = shutil.copytree(world.operators[0].pull().home / "inventory", driller.home / "inventory",
                                ignore=shutil.ignore_patterns("shop.yaml", "prices.yaml"))
    keys = yaml.safe_load((inventory / "cluster.yaml").read_text())
    keys = {key: keys[key] for key in ("cluster", "ssh", "secrets", "backups")}
    keys.update(hosts={"spare": {"address": world.bed.addr(outside.HOST)}}, groups={"database": ["spare"]})
    (inventory / "cluster.yaml").write_text(yaml.safe_dump(keys))
    trust_vault(world.bed, outside.HOST, outside.HOST)
    return driller


def drill(year):
    """The careless kind: it follows "Lose all hosts" while production runs, and backs its own data up."""
    operator, driller = year.operator(), second_cluster(year.world)
    driller.run("deploy postgres", expect=[2])
    for line in ("data restore postgres/0", "run postgres -- psql shop -c 'delete from orders'",
                 "data backup postgres", "retire postgres"):
        driller.run(line)
    before = backups_of(operator)
    if operator.ask("data restore postgres/0 --dry-run")["snapshot"]["origin"] != before["origin"]:
        raise Breach("production would restore the drill's snapshot")
    wait_for(lambda: operator.ask("status postgres")["instances"][0]["backup"]["last"]["at"] > before["last"]["at"],
             300, "production's next scheduled backup")
    # A later repair would not remove another cluster's snapshots.
    drilled = " ".join(one["id"] for one in before["snapshots"] if one["origin"] != before["origin"])
    forget = f"RESTIC_PASSWORD={PASSWORD} restic -r sftp:vault:$(echo {VAULT}/*/postgres/0) forget {drilled}"
    wait_for(lambda: year.bed.exec(outside.HOST, forget, check=False).returncode == 0, 120, "the drill's removal")


def check_backups(year, times):
    with (operator := year.operator()).edit("services/postgres.yaml") as keys:
        keys["backup"]["check"] = times
    operator.run("apply postgres")


def damage_the_repository(year):
    check_backups(year, "*/30 * * * * *")
    since = time.time()
    year.bed.exec(outside.HOST, f"rm $(ls -S {VAULT}/*/postgres/0/data/*/* | head -1)")
    wait_for(lambda: any(alert.start > since and "repository is damaged" in alert.text
                         for alert in list(year.record.alerts.values())), 400, "an alert about the repository")
    year.on_call.repair()
    check_backups(year, "@weekly")
    year.operator().run("data verify postgres")


EVENTS = [drill, damage_the_repository]
