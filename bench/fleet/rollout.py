"""A default upgrade of many instances and its rollback, beside the upgrade of three."""

from figures import Figure, Options

from .cluster import cluster
from .recovery import seconds_until_serving
from .services import SERVER, START_SECONDS, Services, against

PROGRAM = SERVER.replace(f"sleep {START_SECONDS}", "sleep 1")


def run(options: Options) -> list[Figure]:
    size, count = (3, 12) if options.quick else (6, 48)
    with cluster(options, size) as hosts:
        fleet = Services(hosts, 0)
        fleet.set_level(1)
        for service, instances in ("few", 3), ("many", count):
            fleet.set_count(service, instances)
            for version in "12":
                fleet.add_release(service, PROGRAM, version)
            hosts.output("deploy", service, "1")
        fleet.deploy_client("many")
        few, many = (fleet.seconds("deploy", service, "2") for service in ("few", "many"))
        back = seconds_until_serving(hosts, "many", count)
        return [against(f"default upgrade of {count} instances", many, few, 1.7, "that of 3"),
                against("their rollback, until clients have only the old version", back, few, 1, "the upgrade of 3"),
                fleet.failed_requests()]
