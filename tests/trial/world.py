"""Sets the trial up: the hosts, a production inventory with an application from an image, and the team."""

import contextlib
import itertools
import re
import shutil
import urllib.parse
from pathlib import Path

import outside
from backups import PASSWORD, VAULT, trust_vault
from harness import Cluster
from images import Image, directory, file, layer, link
from ingress_harness import self_signed
from recipe_steps import read_recipe
from team import Operator, Pipeline

SPARE_HOST = 6
CATALOG = Path(__file__).with_name("programs").joinpath("catalog.py").read_text()
PRICES = """
service: prices
place: {group: all, count: 2}
user: auto
run: [/usr/bin/python3, -m, http.server, "{{port.http}}", -d, "{{release_dir}}"]
ports: {http: auto}
health: {ready: {http: "http:/price"}}
failover: true
"""


def firewall_rules(addresses):
    """The manual's, with the hosts' addresses in place of WireGuard. As in Debian, a reload flushes every table."""
    rules = re.search(r"rules='(.*?)'", read_recipe("../networks.md"), re.S)[1]
    rules = rules.replace("udp dport 51820 accept", f"ip saddr {{ {', '.join(addresses)} }} accept")
    keep_nat = re.search(r"`(table ip keep_nat .*)`", read_recipe("../containers.md"))[1]
    return f"flush ruleset\n{rules.replace('443 }', '443, 8470 }')}\n{keep_nat}\n"


class World(contextlib.ExitStack):
    def __init__(self, record):
        super().__init__()
        self.record, self.hosts, self.members = record, [1, 2, 3, 4, 5], [1, 2, 3]
        self.versions, self.good_versions = itertools.count(1), set()
        self.all_secrets = set()

    def set_up(self):
        self.cluster = self.enter_context(Cluster(outside.HOST, fast=False, containers=True, real_disks=True))
        self.bed = self.cluster.bed
        self.outside = self.enter_context(outside.Outside(self.cluster, self.record))
        self.secrets = {"DB_PASSWORD": "first/password", "RESTIC_PASSWORD": PASSWORD, "S3_SECRET": "unused-secret",
                        "PAGER_URL": f"http://{self.outside.address}:8080/page", "PAYMENT_KEY": "first-payment-key"}
        self.outside.accepted_keys = {self.secrets["PAYMENT_KEY"]}
        self.provision_hosts()
        self.operators = first, second = [Operator(self, name) for name in ("operator1", "operator2")]
        self.pipeline = Pipeline(self, "pipeline")
        first.git("init --bare -b main ../origin", "clone ../origin .", "checkout -B main")
        self.write_inventory(first)
        second.git("clone ../origin .")
        self.bring_up(first)

    def provision_hosts(self):
        addresses = [self.bed.addr(host) for host in range(1, SPARE_HOST + 1)]
        self.master_certificate, self.master_key = self_signed(self.cluster.directory, "IP:" + ",IP:".join(addresses))
        self.bed.exec(outside.HOST, f"install -d -o deploy {VAULT}")
        files = {"etc/resolv.conf": f"nameserver {self.outside.address}\n",
                 "etc/nftables.conf": firewall_rules(addresses),
                 "etc/cron.d/firewall": "@reboot root /usr/sbin/nft -f /etc/nftables.conf\n"}
        for host in range(1, SPARE_HOST + 1):
            trust_vault(self.bed, host, outside.HOST)
            for name, text in files.items():
                (self.bed.live_root(host) / name).write_text(text)
            self.bed.exec(host, "nft -f /etc/nftables.conf && sync -f /etc")

    def write_inventory(self, operator):
        shutil.copytree(Path(__file__).with_name("inventory"), operator.home / "inventory", dirs_exist_ok=True)
        for block in re.findall(r"```(?:yaml|text)\n(.*?)```", read_recipe("postgresql.md"), re.S):
            path = operator.home / re.search(r"inventory/\S+", block)[0]
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(block.replace('"@hourly"', '"*/2 * * * *"')
                            .replace("/usr/lib/postgresql/15", str(max(Path("/usr/lib/postgresql").iterdir()))))
        (operator.home / "inventory/services/prices.yaml").write_text(PRICES)
        with operator.edit("cluster.yaml") as keys:
            keys["ssh"].update(identity_file=str(self.bed.key), known_hosts=str(self.bed.known_hosts))
            keys["hosts"] = {f"host{host}": {"address": self.bed.addr(host)} for host in self.hosts}
            keys["secrets"]["payment_key"] = {"env": "PAYMENT_KEY"}
            keys["ingress"]["acme"] = {**self.outside.authority.settings(), **keys["ingress"]["acme"]}
            keys["backups"]["repository"] = f"sftp:vault:{VAULT}"
            keys["require_committed"] = "true"
            keys["serve"] = {"listen": "0.0.0.0:8470",
                             "tls": {"cert": str(self.master_certificate), "key": str(self.master_key)}}
        shutil.copy(*(operator.home / f"inventory/services/{name}.yaml" for name in ("shop", "catalog")))
        with operator.edit("services/catalog.yaml") as keys:
            del keys["connect"], keys["env"], keys["hooks"]
            keys["service"], keys["route"]["path"] = "catalog", "/catalog"
        with operator.edit("services/shop.yaml") as keys:
            web = {key: keys.pop(key) for key in ("run", "ports", "route", "health", "failover")}
            web.update(run=["web"], ports={"http": {"inside": "8000"}}, connect={"prices": "prices"},
                       env={"PRICES_URL": "http://prices:{{connect.prices.port}}/price", "BANNER": "plain"})
            keys["env"]["PAYMENT_KEY"] = "{{secret.payment_key}}"
            del keys["workdir"]  # an image has its own
            keys.update(service="shop", image="true", hooks={"pre_deploy": ["/shop", "migrate"]},
                        mounts=[{"host": "/usr", "inside": "/usr", "read_only": "true"}])
            keys["processes"] = {"web": web, "worker": {"run": ["worker"], "place": {"count": "1"}, "failover": "true"},
                                 "report": {"run": ["report"], "place": {"count": "1"},
                                            "schedule": {"cron": "*/10 * * * * *", "timeout": "30s"}}}
        operator.git("branch -u origin/main")

    def bring_up(self, operator):
        shop, image = self.build_shop()
        prices, files = self.build_prices()
        catalog, server = self.build_catalog()
        for line in (f"release add shop {shop} --image {image}", f"release add prices {prices} {files}",
                     f"release add catalog {catalog} {server}",
                     f"apply --set postgres=system --set prices={prices} --set shop={shop} --set catalog={catalog}",
                     "serve --install", "alerts test"):
            operator.run(line)
        self.pipeline.token = operator.ask("token add ci --role deploy --service shop --allow-privileged")["token"]
        self.monitor_token = operator.ask("token add monitor --role read")["token"]

    def shows_secret(self, text):
        """Also a former one, or one that is encoded for a URL."""
        self.all_secrets = self.all_secrets | set(self.secrets.values())
        return any(secret in urllib.parse.unquote(text) for secret in self.all_secrets)

    def masters(self):
        return [f"{self.bed.addr(host)}:8470" for host in self.members]

    def build_shop(self, flaw=""):
        """Returns a new version, and the path of its image. That takes Python from the host's /usr."""
        version = str(next(self.versions))
        if not flaw:
            self.good_versions.add(version)
        files = layer(*(link(name, f"usr/{name}") for name in ("bin", "lib", "lib64")), directory("usr"),
                      file("etc/passwd", "root:x:0:0::/root:\n"), file("etc/nsswitch.conf", "hosts: files dns\n"),
                      file("shop", Path(__file__).with_name("programs").joinpath("shop.py").read_text(), 0o755))
        path = Path(self.cluster.directory, f"shop-{version}.tar")
        path.write_bytes(Image([files], Entrypoint=["/shop"], Env=[f"RELEASE={version}", f"FLAW={flaw}"]).saved())
        return version, path

    def build_catalog(self):
        version = str(next(self.versions))
        (server := Path(self.cluster.directory, f"catalog-{version}/bin/server")).parent.mkdir(parents=True)
        server.write_text(CATALOG)
        server.chmod(0o755)
        return version, server.parents[1]

    def build_prices(self):
        version = self.price = str(next(self.versions))
        (path := Path(self.cluster.directory, f"prices-{version}")).mkdir()
        (path / "price").write_text(version)
        return version, path
