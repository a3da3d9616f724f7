"""Follows docs/production.md, and runs its commands as they are printed.

Only what lies outside the cluster is replaced: the certificate authority, the bucket, the webhook and the public image.
"""

import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import images
import yaml
from backups import VAULT, trust_vault
from harness import CLUSTERCTL, TOP, wait_for
from image_case import ImageTest
from ingress_harness import Authority
from repositories import Repository

PAGE, SECOND_APPLICATION, STAGING = re.split("## A second application|## Staging",
                                             Path(TOP, "docs/production.md").read_text())

WEBHOOK = """
import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("/opt/alerts", "ab") as alerts:
            alerts.write(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(204)
        self.end_headers()
http.server.HTTPServer(("", 9000), Handler).serve_forever()
"""

REQUIRE_PASSWORD = r"""
\getenv password POSTGRES_PASSWORD
ALTER ROLE CURRENT_USER PASSWORD :'password';
\! sed -i 's/all all all trust/all all all scram-sha-256/' "$PGDATA/pg_hba.conf"
"""

# Both applications record each visit, and answer with the file `text` and the number of visits.
# A deploy's own request is no visit.
MIGRATE = 'psql "$DATABASE_URL" -c "create table if not exists visits ()"'
VISIT = "insert into visits default values; select count(*) from visits"
PYTHON_FILES = {"Procfile": f"web: /usr/bin/python3 -m gunicorn wsgi\nrelease: {MIGRATE}\n", "wsgi.py": f"""
import os, psycopg2
def application(request, start):
    if request.get("HTTP_USER_AGENT") == "clusterctl-deploy":
        start("200 OK", [])
        return []
    with psycopg2.connect(os.environ["DATABASE_URL"]) as database, database.cursor() as cursor:
        cursor.execute("{VISIT}")
        start("200 OK", [])
        return [("%s %d" % (open("text").read(), *cursor.fetchone())).encode()]
"""}
NODE_FILES = {"bin/migrate": f"#!/bin/sh\n{MIGRATE}\n", "Dockerfile": """FROM scratch
ADD base/*.tar /
WORKDIR /app
COPY --chmod=755 bin bin
COPY server.js text ./
EXPOSE 3000
CMD ["node", "server.js"]
""", "server.js": f"""
const text = require('fs').readFileSync('text', 'utf8');
const visit = () => require('child_process').execFileSync('psql', [process.env.DATABASE_URL, '-qAtc', '{VISIT}']);
const page = (request) => request.headers['user-agent'] === 'clusterctl-deploy' ? '' : text + ' ' + visit();
require('http').createServer((request, reply) => reply.end(page(request))).listen(3000);
process.on('SIGTERM', () => process.exit());
"""}


class GuideCase(ImageTest):
    HOSTS = 2  # the last one has the backups and the webhook
    PROGRAMS = "/usr"  # on the host, for the stand-in of PostgreSQL's image

    def setUp(self):
        self.home = Path(self.c.directory)
        self.authority = self.enterContext(Authority(self.home, [self.c.bed.addr(1)]))
        self.authority.start()
        self.page, self.warnings = PAGE, []
        self.replace_bucket()
        self.replace_webhook()
        self.replace_image()
        for name in "bin", ".ssh", "runner":
            (self.home / name).mkdir(exist_ok=True)
        shutil.copy(self.c.bed.ssh_config, self.home / ".ssh/config")
        (self.home / "bin/clusterctl").symlink_to(CLUSTERCTL)
        (self.home / "hosts").write_text(f"127.0.0.1 localhost\n{self.c.bed.addr(1)} shop.example.com ops.example.com "
                                         "blog.example.com staging.example.com")
        self.repo = Repository(self.home / "shop", {
            **self.c.environment(), "PATH": f"{self.home}/bin:{os.environ['PATH']}",
            "SSL_CERT_FILE": str(self.authority.root)})

    def replace(self, old, new):
        self.assertEqual(self.page.count(old), 1, old)
        self.page = self.page.replace(old, new)

    def replace_bucket(self):
        self.c.bed.exec(self.HOSTS, f"install -d -o deploy {VAULT}")
        trust_vault(self.c.bed, 1, self.HOSTS)
        self.replace("s3:https://s3.example.com/my-bucket", f"sftp:vault:{VAULT}")

    def replace_webhook(self):
        bed = self.c.bed
        (bed.live_root(self.HOSTS) / "opt/webhook.py").write_text(WEBHOOK)
        bed.exec(self.HOSTS, "setsid /usr/bin/python3 /opt/webhook.py </dev/null >/dev/null 2>&1 &")
        wait_for(lambda: ":9000" in bed.exec(self.HOSTS, "ss -ltn").stdout, what="the webhook")
        self.replace("https://chat.example.com", f"http://{bed.addr(self.HOSTS)}:9000")

    def publish_image(self, tag, binaries=None):
        image = images.postgres(f"{REQUIRE_PASSWORD}-- {tag}", f"/var/lib/postgresql/{tag[:2]}/docker", binaries)
        self.tool("skopeo", "copy", self.source(image), f"docker://{self.registry}/postgres:{tag}")

    def replace_image(self):
        registry = self.registry = self.start_registry()[0]
        self.tool("skopeo", "login", "--authfile", self.home / ".config/containers/auth.json", "-uci", "-psesame",
                  registry)
        self.publish_image("18.6-trixie")

    def use_stand_in(self, application):
        self.repo.edit(f"services/{application}-db.yaml", "image: postgres", f"image: {self.registry}/postgres\n"
                       f"mounts: [{{host: {self.PROGRAMS}, inside: /usr, read_only: true}}]")

    def shell(self, script, directory=None, check=0, typed="", **variables):
        """In this shell, the DNS names lead to the host."""
        done = subprocess.run(["unshare", "--mount", "sh", "-ec", f'mount --bind "$0" /etc/hosts\n{script}',
                               self.home / "hosts"], cwd=directory or self.repo.path, input=typed, timeout=900,
                              env={**self.repo.environment, **variables}, capture_output=True, text=True)
        self.assertEqual(done.returncode, check, f"{script}\n{done.stdout}\n{done.stderr}")
        if "warning:" in done.stdout + done.stderr:
            self.warnings.append(f"{script}\n{done.stdout}\n{done.stderr}")
        return done.stdout.strip()

    def elsewhere(self, script, token, directory=None, **options):
        """On a machine that has neither the SSH key nor the secrets."""
        home = self.home / "runner"
        return self.shell(script, directory or home, **{**options, "HOME": home, "CLUSTERCTL_TOKEN": token})

    def visit(self, site="shop"):
        return self.shell(f'curl -fsS --cacert "$SSL_CERT_FILE" https://{site}.example.com/')

    def write(self, block):
        verb, name, needed = re.match(r"# (Create|Add to) ([^\s,]+)(?:, for a (\w+))?\n", block).groups()
        if needed and not (self.repo.path / needed).exists():
            return
        path = self.repo.path / name.replace("~", str(self.home))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text((path.read_text() if verb == "Add to" else "") + block)
        self.repo.commit()

    def follow_steps(self):
        """Returns the last line of output, which is the pipeline's token."""
        last_line = ""
        for language, block in re.findall(r"^```(\w+)\n(.*?)^```$", self.page, re.M | re.S):
            if language == "text":
                self.assertEqual(last_line, block.strip())
                self.assertEqual(self.visit(), "one 1")
            elif language != "sh":
                self.write(block)
            elif block.startswith("CLUSTERCTL_SERVER="):
                self.outside_check = block, last_line
                self.elsewhere(*self.outside_check)
            else:
                last_line = self.shell(block).splitlines()[-1]
                if block.startswith("clusterctl init"):
                    self.repo.edit("cluster.yaml", "acme: .*", f"acme: {json.dumps(self.authority.settings())}")
                if found := re.search(r"init --app (\w+) .*--with postgres", block):
                    self.use_stand_in(found[1])
                    self.repo.commit()
        return last_line

    def push(self, files, token, check=0):
        job = self.repo.clone(self.repo.commit(files))
        step = yaml.safe_load((job.path / ".github/workflows/deploy.yml").read_text())["jobs"]["deploy"]["steps"][-1]
        self.elsewhere(step["run"], token, job.path, check=check, RUNNER_TEMP=self.home / "runner", **step["env"])

    def change_password(self):
        self.shell("script -qec 'clusterctl run --inside --tty shop-db -- psql' /dev/null",
                   typed="ALTER ROLE shop PASSWORD 'a-newer-password';\n\\q\n")
        self.shell("sed -i 's/^DB_PASSWORD=.*/DB_PASSWORD=a-newer-password/' ~/shop.env; clusterctl apply --yes")

    def run_everyday_operations(self):
        for words in re.findall(r"^\| [^|]+ \| `(.*?)`", PAGE.partition("## Everyday operations")[2], re.M)[1:]:
            # `script` provides the terminal for psql and for confirmations.
            self.shell(f"script -qec 'clusterctl {words}' /dev/null", typed="\\q\n" if "psql" in words else "y\n")

    def follow_guide(self, files, program):
        self.assertEqual("".join(re.findall(r"```sh\n(.*?)```", PAGE, re.S)).count("clusterctl "), 10)
        self.repo.commit({**files, "text": "one"})
        hour = time.gmtime().tm_hour
        token = self.follow_steps()
        self.assertEqual(self.warnings, [], "\n".join(self.warnings))
        self.assertNotIn("not applied", self.shell("clusterctl restart --host host1 --dry-run 2>&1"))
        self.assertIn("[shop]", self.c.bed.exec(self.HOSTS, "cat /opt/alerts").stdout)

        self.change_password()  # the restore below must not bring back the old one
        self.push({program: "not a program"}, token, check=3)
        self.assertEqual(self.visit(), "one 2")
        self.push({**files, "text": "two"}, token)
        self.assertEqual(self.visit(), "two 3")

        self.run_everyday_operations()
        # The rollback restores the first text. The last backup has one visit, unless an hourly one has followed.
        self.assertRegex(self.visit(), "^one 2$" if time.gmtime().tm_hour == hour else "^one [234]$")
        self.elsewhere(*self.outside_check)
        self.c.bed.kill(1)
        self.elsewhere(*self.outside_check, check=4)

    def follow_with_dockerfile(self):
        psql = max(Path("/usr/lib/postgresql").glob("*/bin/psql"))
        # Debian's Node loads these at its start.
        modules = [images.file(str(path), path.read_bytes())
                   for name in ("acorn", "acorn-walk", "cjs-module-lexer", "minimatch", "undici")
                   for path in Path("/usr/share/nodejs", name).rglob("*js") if path.is_file()]
        layers = [images.programs("sh", "id", "env", "node", str(psql)),
                  images.layer(*modules, images.link("bin", "usr/bin"), images.link("usr/bin/psql", f".{psql}"))]
        (self.repo.path / "base").mkdir()
        for number, layer in enumerate(layers):
            (self.repo.path / f"base/{number}.tar").write_bytes(layer)
        storage = self.home / "storage.conf"
        storage.write_text(f'[storage]\ndriver="vfs"\ngraphroot="{self.home}/graph"\nrunroot="{self.home}/run"\n')
        self.repo.environment.update(CLUSTERCTL_BUILDER="buildah", CONTAINERS_STORAGE_CONF=str(storage))
        self.follow_guide(NODE_FILES, "server.js")
