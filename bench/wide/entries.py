"""What the wide benchmark runs for each row of the table of commands, or why it runs nothing.

The entries run in this order on one cluster, and leave it as the later ones need it. `site.py` describes the cluster.
"""

from typing import NamedTuple


class Entry(NamedTuple):
    row: str  # in src/model/commands/command_table.cc
    arguments: str = ""
    by_token: bool = False  # it runs again through a master
    first: tuple[str, ...] = ()  # commands that give it work, and are not measured
    then: str = ""  # a command that undoes it, and is not measured
    reads: str = ""  # a file for its standard input
    writes: str = ""  # a file for its standard output

    @property
    def line(self) -> str:
        return f"{self.row} {self.arguments}".strip()


UNBALANCE = ("drain host3", "undrain host3")

ENTRIES = [
    Entry("validate"),
    Entry("hosts"),
    Entry("deps"),
    Entry("ping"),
    Entry("bootstrap"),
    Entry("exec", "all -- true"),
    Entry("doctor"),
    Entry("render", "web --diff"),
    Entry("release add", "web 2 source"),
    Entry("release list"),
    Entry("release list", "--cluster"),
    Entry("release show", "web 2"),
    Entry("release sign", "web 2 --key key"),
    Entry("release verify", "web 2"),
    Entry("release push", "web 2"),
    Entry("completion words", "-- deploy web ''"),
    Entry("plan"),
    Entry("apply"),
    Entry("sync"),
    Entry("deploy", "web 2", by_token=True),
    Entry("rollback", "web 1", by_token=True),
    Entry("verify"),
    Entry("stop", "web", by_token=True),
    Entry("start", "web", by_token=True),
    Entry("restart", "web", by_token=True),
    Entry("reload", "web"),
    Entry("signal", "CONT web", by_token=True),
    Entry("scale", "web 3", by_token=True, then="scale web --reset"),
    Entry("migrate", "web/0", by_token=True),
    Entry("run", "web -- /bin/true"),
    Entry("play", "playbook.yaml"),
    Entry("status", by_token=True),
    Entry("top", "-n 1", by_token=True),
    Entry("logs", "web --since 1d", by_token=True),
    Entry("events", by_token=True),
    Entry("resolve", "web", by_token=True),
    Entry("history", by_token=True),
    Entry("history", "--cluster", by_token=True),
    Entry("cores"),
    Entry("clients", "web"),
    Entry("lock show"),
    Entry("registry status"),
    Entry("registry show"),
    Entry("registry members"),
    Entry("registry members remove", "host2 host3"),
    Entry("registry members add", "host2 host3"),
    Entry("data list"),
    Entry("data export", "db/0", writes="db.tar.zst"),
    Entry("data import", "db/0", reads="db.tar.zst"),
    Entry("failover pause"),
    Entry("failover resume"),
    Entry("alerts", by_token=True),
    Entry("token add", "wide --role read"),
    Entry("token list"),
    Entry("token revoke", "wide"),
    Entry("drain", "host3 --dry-run"),
    Entry("drain", "host3", by_token=True),
    Entry("undrain", "host3 --back", by_token=True),
    Entry("rebalance", "--dry-run", first=UNBALANCE),
    Entry("rebalance", by_token=True, first=UNBALANCE),
    Entry("release prune", "--dry-run"),
    Entry("release prune"),
    Entry("release rm", "web 0"),
    Entry("retire", "old"),
]

# The costliest routes below /api/v1/.
ROUTES = ["overview", "problems", "instances", "services", "endpoints", "status", "history", "events", "timeline",
          "crashes?service=web", "usage/latest", "logs?service=web&since=1d", "services/web/releases"]

ONLY_A_GROUP = "it only groups other commands"
FIXED_TEXT = "it prints a fixed text"
ONE_REGISTER = "it changes one small register, as `failover pause` does"
NEEDS_RESTIC = "restic does its work; see the benchmark `backups`"

WITHOUT_ENTRY = {
    **dict.fromkeys(["release", "registry", "lock", "data", "failover", "token", "completion"], ONLY_A_GROUP),
    **dict.fromkeys(["schema", "help", "version", "completion bash", "completion zsh", "completion fish"], FIXED_TEXT),
    **dict.fromkeys(["alerts silence", "alerts unsilence", "lock break"], ONE_REGISTER),
    **dict.fromkeys(["data backup", "data verify", "data restore"], NEEDS_RESTIC),
    "init": "it reads one repository, and no cluster; see the benchmark `guide`",
    "import": "it needs a Compose project with its images",
    "release build": "the application's own build does its work; see the benchmark `everyday`",
    "unbootstrap": "it would remove a host that the other entries need",
    "watch": "it never ends; see the benchmark `registry`",
    "tunnel": "it never ends, and copies one connection",
    "serve": "it never ends; the entries with a token and the routes count its CPU time",
    "registry members replace": "it does the work of `registry members add` and `remove`",
    "registry recover": "it needs a lost quorum",
    "registry migrate": "it needs an etcd cluster",
    "alerts test": "it sends one message to each receiver",
}
