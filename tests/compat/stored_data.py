"""Creates and unpacks data.tar.gz: the files of a cluster, and the answers of the build that wrote them.

    operator/   inventory, release store with signatures, and a saved plan
    host1..3/   the root of each host, without the shim's executables and sockets, the executables of
                masters and agents, and private keys
    answers.json
"""

import io
import json
import os
import re
import shutil
import subprocess
import tarfile
from concurrent.futures import ThreadPoolExecutor

from compat_cluster import HERE, IDLE, SERVER, is_at_least, wait_for
from harness import Program
from images import Image, directory, file, layer, link
from ingress_harness import self_signed
from repositories import Repository

HOSTS = (1, 2, 3)
OPERATOR_FILES = ("inventory", "releases", "web.plan")
SKIPPED = re.compile(r"host\d/(run|shim/bin|shim/current|master/id_(ed25519|ecdsa)|"
                     r"services/clusterctl-(master|consul)/\d[^/]*)(/|$)")

SETTINGS = """\
vars: {token: not-a-real-secret}
secrets: [token]
sign_off: {required: false, allowed_signers: allowed_signers}
alerts: [{on: [crash], host_exec: [/bin/true]}]
views: [{plain: web.txt, service: web}]
"""

SAFE = """\
service: safe
place: {hosts: [host1, host2]}
run: [bin/server]
ports: {main: auto}
secrets: {seal: {file: "seal-{{host.name}}"}}
env: {SEAL: "{{secret.seal}}"}
hooks: {pre_stop: [/bin/sh, -c, "echo handed over >handover"]}
upgrade: {drain: 0s, observe: 0s}
"""

WORKER = """\
service: worker
place: {hosts: [host1, host2]}
run: [bin/worker]
depends_on: [web]
env: {TOKEN: "{{vars.token}}"}
config: [{template: worker.mustache, path: worker.conf}]
limits: {nofile: 512}
logs: {max_size: 64K, keep: 5}
"""

DATABASE = """\
service: db
place: {group: all, count: 1}
run: [bin/db]
stateful: true
secrets: {password: {file: password}}
env: {PASSWORD: "{{secret.password}}"}
hooks: {pre_deploy: [/bin/true], post_deploy: [/bin/true]}
"""
DATABASE_PROGRAM = '#!/bin/sh\n[ -e rows ] || echo "first row" >rows\necho "$PASSWORD" >password\nexec sleep 100000\n'

APPLICATION = """\
service: shop
run: [bin/server]
ports: {main: auto}
health: {ready: {http: "main:/"}, start_timeout: 60s}
upgrade: {batch: 1, drain: 1s}
processes:
  site: {place: {hosts: [host1], per_host: 2}, route: {host: shop.example.com}}
  mailer: {place: {hosts: [host1]}, connect: {site: shop-site}, env: {SITE: "{{connect.site.port}}"}}
"""

CONTAINER = """\
service: box
image: true
place: {hosts: [host1]}
user: auto
stateful: true
volumes: {notes: /notes}
mounts: [{host: /usr, inside: /usr, read_only: true}]
connect: {site: shop-site}
env: {SITE: "http://{{connect.site.host}}:{{connect.site.port}}/"}
"""
CONTAINER_PROGRAM = "#!/bin/sh\ntrap exit TERM\nid -u >>/notes/starts\nsleep 100000 & wait\n"

# The repository is below the host's root, so that it is recorded with it.
BACKUPS = """\
backups: {repository: /opt/clusterctl/vault, env: {RESTIC_PASSWORD: "{{secret.restic}}"}}
"""
LEDGER = """\
service: ledger
place: {hosts: [host1]}
release: none
stateful: true
run: [/bin/sh, -c, "[ -e rows ] || echo first row >rows; exec sleep 100000"]
health: {ready: {exec: [/usr/bin/test, -e, rows]}, live: {exec: [/bin/true]}}
backup: {schedule: "0 0 29 2 *"}
"""
BILLING = """\
service: billing
place: {hosts: [host1]}
release: none
run: [/bin/sleep, "100000"]
env: {API_KEY: key-of-billing}
secrets: [API_KEY]
"""
TENANTS = """\
service: tenants
place: {hosts: [host1]}
build: {context: source}
run: [/usr/bin/python3, "{{release_dir}}/server.py"]
ports: {main: auto}
health: {ready: {http: "main:/"}, start_timeout: 60s}
secrets: {cert: {file: cert.pem}, key: {file: key.pem}}
route: {host: "*.tenants.example.com", tls: {cert: "{{secret.cert}}", key: "{{secret.key}}"}}
"""
PAIR = """\
service: pair
place: {hosts: [host1, host2]}
stateful: true
run: [bin/server]
ports: {main: auto}
health: {ready: {http: "main:/"}, start_timeout: 60s}
primary: {http: "main:/healthz"}
"""

# Its processes share one image. `web` keeps a database outside any volume, and `reader` mounts the volume of `box`.
WIKI = """\
service: wiki
image: true
place: {hosts: [host1]}
upgrade: {observe: 0s}
processes:
  web:
    mounts: [{host: /usr, inside: /usr, read_only: true}]
  reader:
    mounts:
      - {host: /usr, inside: /usr, read_only: true}
      - {host: /opt/clusterctl/services/box/instances/0/data/notes, inside: /notes}
"""
WIKI_PROGRAM = "#!/bin/sh\ntrap exit TERM\nsleep 100000 & wait\n"
DIARY = """\
service: diary
place: {hosts: [host1]}
stateful: true
run: [bin/idle]
backup: {schedule: "0 0 29 2 *", dump: [bin/dump], load: [bin/load]}
"""
DIARY_FILES = {"bin/idle": IDLE, "bin/dump": "#!/bin/sh\nexec sqlite3 diary.db .dump\n",
               "bin/load": "#!/bin/sh\nexec sqlite3 diary.db\n"}
ONE_PAGE = "create table pages(title); insert into pages values ('first page')"

# Its route is an IP address, its backup copies a database without a stop, and `thumbs` is a guest of its data.
GALLERY = """\
service: gallery
image: true
place: {hosts: [host1]}
stateful: true
volumes: {files: /files}
mounts: [{host: /usr, inside: /usr, read_only: true}]
assets: /www
ports: {http: {inside: 8000}}
health: {ready: {http: "http:/"}, start_timeout: 60s}
upgrade: {order: start-first, observe: 0s, drain: 0s}
route: {host: 192.0.2.1}
backup: {schedule: "0 0 29 2 *", live: true}
"""
THUMBS = """\
service: thumbs
release: none
data_of: gallery
user: root
run: [/bin/sleep, "100000"]
upgrade: {observe: 0s}
"""
# A job replaces the variable.
MAIL_OF_OPERATOR = 'env: {MAIL_KEY: "{{vars.token}}"}\n'
MAIL_OF_JOB = "env: {MAIL_FORMAT: html}\n"

# A drain moves one instance, and a master withdraws another.
QUOTES = """\
service: quotes
place: {group: all, count: 3}
run: [bin/server, "{{conf_dir}}/quotes.xml"]
ports: {main: auto}
vars: {market: "A&B"}
vars_for: [{instances: [1], vars: {market: "<seed>"}}]
config: [{template: quotes.mustache, path: quotes.xml}]
health: {ready: {http: "main:/", interval: 1s}, start_timeout: 60s}
upgrade: {observe: 0s, drain: 0s}
"""
PRICER = """\
service: pricer
place: {hosts: [host1]}
release: none
run: [/bin/sleep, "100000"]
limits: {core: unlimited}
"""

# It starts only if its temporary directory is empty.
RATES = """\
service: rates
place: {group: all, count: 3}
run: [/bin/sh, -c, "mkdir {{tmp_dir}}/lock && exec {{release_dir}}/bin/server"]
ports: {main: auto}
health: {ready: {http: "main:/"}, start_timeout: 60s}
upgrade: {min_serving: 2, observe: 0s, drain: 0s}
"""

# Its processes share the files of one release.
FORUM = """\
service: forum
place: {hosts: [host1]}
user: auto
run: [bin/idle]
upgrade: {observe: 0s}
processes: {site: {}, jobs: {}}
"""
# No version starts on a host that has the file /etc/broken.
PRICES = """\
service: prices
place: {hosts: [host1, host2]}
run: [/bin/sh, -c, "test ! -e /etc/broken && exec {{release_dir}}/bin/server"]
ports: {main: auto}
health: {ready: {http: "main:/"}, start_timeout: 60s}
upgrade: {observe: 0s, drain: 0s}
"""
# Nothing listens on the webhook's port, so the alerts stay in the outbox.
ALERTS_OF_LEADER = "alerts: [{on: [problem], webhook: 'http://127.0.0.1:9/'}, "

# The first run writes enough to rotate and compress its log.
WORKER_PROGRAM = """\
#!/bin/sh
if [ ! -e filled ]; then
  for i in $(seq 200); do printf 'line %d %01000d\\n' "$i" 0; sleep 0.005; done
  touch filled
fi
exec sleep 100000
"""

# Commands whose output must still contain the recorded answer. `registry show KEY` is added for every register.
QUERIES = ("history", "lock show", "registry show", "release list", "release verify web 2", "resolve web",
           "render web/0", "render worker/0")
CHANGING = ("registry show leader", "registry show alerts", "registry show endpoints/clusterctl-master")
STREAMS = ("events", "logs web -n 1000", "logs worker/0 -n 1000")


def fixed_address(host):
    """The address that a host publishes. The test hosts' own addresses differ from run to run."""
    return f"192.0.2.{host}"


def add_fixed_addresses(c):
    for host in HOSTS:
        c.bed.exec(host, "ip", "address", "add", fixed_address(host), "dev", "lo")


def json_lines(c, query):
    return [json.loads(line) for line in c.run("-o", "json", *query.split()).stdout.splitlines()]


def populate_as_of_0_2(c):
    """Secrets, hooks, a job, a stateful service that has moved, tokens, silences and installed masters."""
    c.write("password", "not-a-real-password\n")
    c.manifest("db", DATABASE)
    c.release("db", "1", {"bin/db": DATABASE_PROGRAM})
    c.run("deploy", "db", "1")
    c.run("migrate", "db/0", "--to", "host2" if c.instances("db")["db/0"]["host"] == "host1" else "host1")
    c.run("run", "db", "--", "/bin/true")
    c.idle_service("nightly", "{hosts: [host2]}", 'schedule: "30 2 29 2 *"\n')
    c.run("deploy", "nightly", "1")
    (c.path / "token").write_text(c.run("token", "add", "ci", "--role", "operate").stdout)
    c.run("alerts", "silence", "1h", "--host", "host3", "--reason", "maintenance")
    c.run("failover", "pause")
    c.run("serve", "--install")


def populate_as_of_0_3(c):
    """The ingress, an application with a route and a link, its waiting canary, and a deploy token."""
    c.write_hosts(fixed_address, SETTINGS + "ingress: {hosts: host1}\n")
    c.manifest("shop", APPLICATION)
    for version in "12":
        c.release("shop", version)
    c.run("deploy", "clusterctl-ingress")
    c.run("deploy", "shop", "1")
    c.run("deploy", "shop", "2", "--canary-only")
    token = c.run("token", "add", "pipeline", "--role", "deploy", "--service", "shop").stdout
    (c.path / "deploy-token").write_text(token)


def deploy_box(c, version, *more_layers):
    """The image borrows the host's programs, to keep the recording small."""
    files = layer(*(link(name, f"usr/{name}") for name in ("bin", "lib", "lib64")), directory("notes"),
                  file("notes/seed", "from the image\n"), file("start", CONTAINER_PROGRAM, 0o755))
    (c.path / "box.tar").write_bytes(Image([files, *more_layers], Cmd=["/start"]).saved())
    c.run("deploy", "box", version, "--image", "box.tar")


def populate_as_of_0_4(c):
    """An image with `user: auto`, a volume and a link."""
    c.manifest("box", CONTAINER)
    deploy_box(c, "1")


def populate_as_of_0_5(c):
    """A snapshot, default health checks, and a spec with a hidden variable. This release puts `box` behind NAT."""
    assert "cctl" in c.bed.exec(1, "nft list ruleset").stdout
    settings = (c.path / "inventory/cluster.yaml").read_text()
    c.write("cluster.yaml", settings.replace("[token]", "[token, {restic: {file: restic}}]") + BACKUPS)
    c.write("restic", "not-a-real-key\n")
    for service, manifest in ("ledger", LEDGER), ("billing", BILLING):
        c.manifest(service, manifest)
        c.run("deploy", service)
    c.run("data", "backup", "ledger")


def populate_as_of_0_6(c):
    """Images that share files, a built commit with a wildcard route, and a service whose primary is on host2."""
    deploy_box(c, "2", layer(file("added", "in version 2\n")))
    server = SERVER.format(version="1", mode="good")
    Repository(c.path / "source", c.environment()).commit({"server.py": server})
    self_signed(c.inventory, "DNS:*.tenants.example.com", days=36500)
    c.manifest("tenants", TENANTS)
    c.run("deploy", "tenants")
    c.manifest("pair", PAIR)
    on_standby = 'os.environ["CLUSTERCTL_HOST"] != "host2"'
    c.release("pair", "1", {"bin/server": server.replace('MODE == "never-ready"', on_standby)})
    c.run("deploy", "pair", "1")


def populate_as_of_0_7(c):
    """A shared image, a database that was set aside, a mounted volume, and a scripted SQLite dump."""
    files = layer(*(link(name, f"usr/{name}") for name in ("bin", "lib", "lib64")), directory("pages"),
                  file("start", WIKI_PROGRAM, 0o755))
    (c.path / "wiki.tar").write_bytes(Image([files], Cmd=["/start"]).saved())
    c.manifest("wiki", WIKI)
    c.run("deploy", "wiki", "1", "--image", "wiki.tar")
    c.run("run", "--inside", "wiki-web", "--", "sqlite3", "/pages/wiki.db", ONE_PAGE)
    c.run("restart", "wiki-web")
    copies = c.bed.live_root(1) / "opt/clusterctl/containers/set-aside/wiki-web/0"
    wait_for(lambda: list(copies.glob("*/pages/wiki.db")), what="the copy of the database")
    c.manifest("diary", DIARY)
    c.release("diary", "1", DIARY_FILES)
    c.run("deploy", "diary", "1")
    c.run("run", "diary", "--", "sqlite3", "diary.db", ONE_PAGE)
    c.run("data", "backup", "diary")


def populate_as_of_0_8(c):
    """A guest, `assets`, a route by IP address, and a live backup of a SQLite database."""
    c.manifest("gallery", GALLERY)
    for version in "12":
        files = layer(*(link(name, f"usr/{name}") for name in ("bin", "lib", "lib64")), directory("files"),
                      directory("www"), file(f"www/{version}.js", f"script {version}"))
        image = Image([files], Cmd=["/usr/bin/python3", "-m", "http.server", "--directory", "/www"])
        (c.path / "gallery.tar").write_bytes(image.saved())
        c.run("deploy", "gallery", version, "--image", "gallery.tar")
    c.manifest("thumbs", THUMBS)
    c.run("deploy", "thumbs")
    c.run("run", "thumbs", "--", "sqlite3", "files/gallery.db", f"pragma journal_mode = wal; {ONE_PAGE}")
    c.run("data", "backup", "gallery")
    c.idle_service("mail", "{hosts: [host1]}", MAIL_OF_OPERATOR + "user: nobody\nupgrade: {observe: 0s}\n")
    c.run("deploy", "mail", "1")


def populate_as_of_0_9(c):
    """`vars_for`, a filter, and a core. This needs a `core_pattern` of `core`."""
    c.template("quotes.mustache", "<market>{{vars.market | xml}}</market>\n")
    c.manifest("quotes", QUOTES)
    c.release("quotes", "1")
    c.run("deploy", "quotes", "1")
    c.manifest("pricer", PRICER)
    c.run("deploy", "pricer")
    c.run("signal", "ABRT", "pricer")
    wait_for(lambda: c.json("cores", "pricer")["cores"], what="the core")


def populate_as_of_0_10(c):
    """A scale, a drained instance, `min_serving` and `{{tmp_dir}}`. Needs installed masters, for their two keys."""
    c.manifest("rates", RATES)
    c.release("rates", "1")
    c.run("deploy", "rates", "1")
    c.run("scale", "rates", "4")
    c.run("drain", "rates/1", "--yes")
    masters = c.json("registry", "show", "masters")["value"]
    assert sorted(masters["keys"]) == sorted(masters["ecdsa_keys"]) == ["host1", "host2", "host3"]


def populate_as_of_0_11(c):
    """The Consul agent, an application with shared files, and a rollback that has passed host2."""
    settings = (c.path / "inventory/cluster.yaml").read_text()
    c.write("cluster.yaml", settings.replace("alerts: [", ALERTS_OF_LEADER) + "consul: {hosts: host1}\n")
    c.run("deploy", "clusterctl-consul")
    c.manifest("forum", FORUM)
    c.release("forum", "1", {"bin/idle": IDLE})
    c.run("deploy", "forum", "1")
    c.manifest("prices", PRICES)
    for version in "12":
        c.release("prices", version)
        c.run("deploy", "prices", version)
    c.bed.exec(2, "touch", "/etc/broken")
    c.run("signal", "KILL", "prices/1")
    wait_for(lambda: c.instances("prices")["prices/1"]["restarts"] > 1, what="the crashes")
    c.run("rollback", "prices", check=2)


def populate_as_of_0_12(c):
    """A service with the new defaults, private files, a secret for each host and a pre_stop hook."""
    for host in HOSTS:
        c.write(f"seal-host{host}", f"not-a-real-seal-{host}")
    c.manifest("safe", SAFE)
    c.release("safe", "1", {"bin/server": c.script("safe", "1", Program()), ".env": "MODE=closed\n"})
    c.run("deploy", "safe", "1")


def await_open_alert(c):
    wait_for(lambda: "prices" in c.run("-o", "json", "registry", "show", "alerts", check=None).stdout,
             seconds=300, what="the alert")


def withdraw_an_instance(c):
    """Needs installed masters. The frozen process fails its repeated check."""
    c.run("signal", "STOP", "quotes/0")
    wait_for(lambda: '"unhealthy"' in c.run("-o", "json", "registry", "show", "endpoints/quotes").stdout,
             seconds=120, what="the withdrawal")


def run_job(c, server, *words, prefix=()):
    """Runs a command as a pipeline does, with the token that deploys settings."""
    token = (c.path / "settings-token").read_text().strip()
    done = c.execute([*prefix, "env", f"CLUSTERCTL_SERVER={server}", f"CLUSTERCTL_TOKEN={token}", *c.command(*words)],
                     timeout=180)
    if done.returncode != 0:
        raise AssertionError(f"the job's {words}: exit {done.returncode}\n{done.stdout}\n{done.stderr}")


def deploy_settings_of_job(c):
    """Needs installed masters. They listen on loopback, so the job runs in the network of host1."""
    token = c.run("token", "add", "pull-requests", "--role", "deploy", "--service", "mail", "--settings").stdout
    (c.path / "settings-token").write_text(token)
    c.edit("mail", MAIL_OF_OPERATOR, MAIL_OF_JOB)
    c.release("mail", "2", {"bin/idle": IDLE})
    run_job(c, "http://127.0.0.1:8470", "deploy", "mail", "2", prefix=("nsenter", "-n", "-t", str(c.bed.pid(1))))


def populate(c, release):
    """Runs enough commands to create every kind of register and host file."""
    add_fixed_addresses(c)
    c.bed.exec(1, "echo 'Set disable_coredump false' >>/etc/sudo.conf; "
                  "echo 'Defaults rlimit_core=\"0,infinity\"' >>/etc/sudoers")
    c.write_hosts(fixed_address, SETTINGS)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", c.path / "key"], check=True)
    c.write("allowed_signers", "qa@example.com " + (c.path / "key.pub").read_text())
    c.web(start_timeout="60s")
    for version, mode in (("1", "good"), ("2", "good"), ("3", "crash")):
        c.release("web", version, mode=mode)
    c.run("release", "sign", "web", "2", "--key", "key")
    c.run("deploy", "web", "1")
    c.run("deploy", "web", "2")
    c.run("deploy", "web", "3", check=3)

    c.template("worker.mustache", "{{#services.web}}{{address}}:{{port.main}}\n{{/services.web}}")
    c.manifest("worker", WORKER)
    c.release("worker", "1", {"bin/worker": WORKER_PROGRAM})
    c.run("deploy", "worker", "1")
    instance = c.bed.live_root(1) / "opt/clusterctl/services/worker/instances/0"
    wait_for(lambda: (instance / "data/filled").exists() and list(instance.glob("log/*.gz")), what="log rotation")
    pid = c.instances("worker")["worker/0"]["pid"]
    c.bed.exec(1, "kill", "-KILL", str(pid))
    wait_for(lambda: c.instances("worker")["worker/0"]["pid"] not in (None, pid), what="the restart")
    c.run("stop", "worker/1", "--yes")

    c.idle_service("retired", "{hosts: [host3]}")
    c.run("deploy", "retired", "1")
    c.run("retire", "retired", "--yes")
    (c.path / "inventory/services/retired.yaml").unlink()
    if is_at_least(release, "0.3.0"):
        populate_as_of_0_3(c)
    if is_at_least(release, "0.4.0"):
        populate_as_of_0_4(c)
    if is_at_least(release, "0.5.0"):
        populate_as_of_0_5(c)
    if is_at_least(release, "0.6.0"):
        populate_as_of_0_6(c)
    if is_at_least(release, "0.7.0"):
        populate_as_of_0_7(c)
    if is_at_least(release, "0.8.0"):
        populate_as_of_0_8(c)
    if is_at_least(release, "0.9.0"):
        populate_as_of_0_9(c)
    if is_at_least(release, "0.11.0"):
        populate_as_of_0_11(c)
    if is_at_least(release, "0.12.0"):
        populate_as_of_0_12(c)
    if release != "0.1.0":
        populate_as_of_0_2(c)
    if is_at_least(release, "0.8.0"):
        deploy_settings_of_job(c)
    c.run("drain", "host3", "--yes")
    if is_at_least(release, "0.10.0"):
        populate_as_of_0_10(c)
    if is_at_least(release, "0.9.0"):
        withdraw_an_instance(c)
    if is_at_least(release, "0.11.0"):
        await_open_alert(c)

    c.manifest("locked", "service: locked\nplace: {hosts: [host1]}\nrun: [bin/idle]\n"
                         "health: {ready: {notify: true}, start_timeout: 1h}\n")
    c.release("locked", "1", {"bin/idle": IDLE})
    deploy = c.start_slow_deploy("locked", "1")
    if is_at_least(release, "0.3.0"):  # or they would recover the killed deploy while the answers are collected
        for master in c.instances("clusterctl-master").values():
            c.bed.exec(int(master["host"].removeprefix("host")), "kill", "-STOP", str(master["pid"]))
    deploy.kill()
    deploy.communicate()

    # Last, because any later change to the inventory would make the plan stale.
    c.edit("web", "ports:", "env: {ADDED: later}\nports:")
    c.run("plan", "web", "--out", "web.plan")


def collect_answers(c, queries, streams):
    queries = [*queries, *(f"registry show {key}" for key in c.json("registry", "show")["keys"])]
    queries = [query for query in queries if query not in CHANGING]
    with ThreadPoolExecutor(4) as pool:  # the shims soon restart the suspended masters
        answers = dict(zip(queries, pool.map(lambda query: c.json(*query.split()), queries)))
    return {"queries": answers, "streams": {query: json_lines(c, query) for query in streams}}


def check_portable(c, path):
    """Fails if the archive contains a path of this machine, or a private key other than that of the wildcard."""
    samples = [text.encode() for key in c.path.glob("inventory/key.pem")
               for text in (key.read_text().strip(), json.dumps(key.read_text().strip())[1:-1])]
    forbidden = [text.encode() for text in ("PRIVATE KEY", c.directory, str(c.bed.state.dir), c.binary)]
    with tarfile.open(path) as archive:
        for member in filter(tarfile.TarInfo.isfile, archive):
            content = archive.extractfile(member).read()
            for sample in samples:
                content = content.replace(sample, b"")
            if found := [text for text in forbidden if text in content]:
                raise AssertionError(f"{member.name} contains {found}")


def hide_machine_name(c):
    c.wrapper = ["unshare", "--uts", "sh", "-c", 'hostname workstation && exec "$@"', "sh"]


def record(c, release):
    hide_machine_name(c)
    populate(c, release)
    files, queries = ((), ()) if release == "0.1.0" else (("token",), ("token list",))
    if is_at_least(release, "0.3.0"):
        files += ("deploy-token",)
    if is_at_least(release, "0.8.0"):
        files += ("settings-token",)
    if is_at_least(release, "0.9.0"):
        queries += ("cores pricer", "render quotes/1")
    answers = collect_answers(c, QUERIES + queries, STREAMS)
    if not c.json("lock", "show")["locks"]:
        raise AssertionError("a restarted master has recovered the killed deploy; record again on an idle machine")
    pack(c, HERE / release / "data.tar.gz", OPERATOR_FILES + files, answers)


def pack(c, path, operator_files, answers):
    def with_attributes(member):
        if SKIPPED.match(member.name):
            return None
        source = c.root_path(host, *member.name.split("/")[1:])
        for name in os.listxattr(source, follow_symlinks=False):
            value = os.getxattr(source, name, follow_symlinks=False)
            member.pax_headers[f"SCHILY.xattr.{name}"] = value.decode(errors="surrogateescape")
        return member

    answers = json.dumps(answers, indent=1).encode()
    for host in HOSTS:
        c.bed.kill(host)
    with tarfile.open(path, "w:gz") as archive:
        for name in operator_files:
            archive.add(c.path / name, f"operator/{name}")
        for host in HOSTS:
            archive.add(c.root_path(host), f"host{host}", filter=with_attributes)
        member = tarfile.TarInfo("answers.json")
        member.size = len(answers)
        archive.addfile(member, io.BytesIO(answers))
    check_portable(c, path)


def restore(c, path):
    """Puts the recorded files on the hosts and the operator's machine, and returns the recorded answers."""
    add_fixed_addresses(c)
    shutil.rmtree(c.inventory)
    extract = ["tar", "--extract", "--same-permissions", "--xattrs", "--xattrs-include=*", "--strip-components=1",
               "--file", path, "--directory"]
    subprocess.run([*extract, c.path, "operator"], check=True)
    for host in HOSTS:
        c.bed.exec(host, "mkdir", "-p", "/opt/clusterctl")
        subprocess.run([*extract, c.root_path(host), f"host{host}"], check=True)
    with tarfile.open(path) as archive:
        return json.load(archive.extractfile("answers.json"))
