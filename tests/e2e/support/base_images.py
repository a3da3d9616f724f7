"""Stand-ins for public base images, made of this machine's packages, in a private storage of buildah."""

import json
import re
import subprocess
import tarfile
from pathlib import Path

import images

ACCOUNTS = images.layer(images.file("etc/passwd", "root:x:0:0::/root:\napp:x:1000:1000::/home/app:\n"),
                        images.file("etc/group", "root:x:0:\napp:x:1000:\n"), images.directory("home/app", owner=1000))
UNUSED = re.compile(r"\.a$|/django/.*/locale/(?!en|__)")
NGINX_CONF = """pid /tmp/nginx.pid; error_log /dev/stderr; events {}
http { access_log off; server { listen 8080; root /usr/share/nginx/html; } }"""


class BaseImages:
    def __init__(self, home, environment):
        self.home = Path(home)
        storage = self.home / "storage.conf"
        storage.write_text(f'[storage]\ndriver="overlay"\ngraphroot="{home}/graph"\nrunroot="{home}/run"\n'
                           '[storage.options.overlay]\nskip_mount_home="true"\n')
        self.variables = {"CLUSTERCTL_BUILDER": "buildah", "BUILDAH_ISOLATION": "chroot",
                          "CONTAINERS_STORAGE_CONF": str(storage)}
        self.environment = {**environment, **self.variables}

    def add(self, name, *layers, **config):
        """Stores the image localhost/NAME, which also has a shell and the user app."""
        image = images.Image([*images.base(), ACCOUNTS, *layers], Env=["PATH=/usr/bin", "LANG=C.UTF-8"], **config)
        history = [{"created": "2024-01-01T00:00:00Z"}] * len(image.layers)  # buildah needs one entry for each layer
        image.config = json.dumps({**json.loads(image.config), "history": history}).encode()
        subprocess.run(["skopeo", "copy", "--quiet", image.oci(self.home / f"oci-{name}"),
                        f"containers-storage:localhost/{name}:latest"], env=self.environment, check=True)

    def installed(self, name, *patterns):
        """A layer with these paths below /usr, and the libraries of the extensions in them."""
        tops = [path for pattern in patterns for path in Path("/usr").glob(pattern)]
        needed = images.libraries(*(path for top in tops for path in top.rglob("*.so")))
        with tarfile.open(self.home / f"{name}.tar", "w") as archive:
            for top in tops:
                archive.add(top, filter=lambda one: None if UNUSED.search(one.name) else one)
            for name_in_image, library in needed.items():
                archive.add(Path(library).resolve(), name_in_image)
        return archive.name

    def add_ruby(self):
        self.add("ruby", images.programs("ruby", "mkdir"), self.installed(
            "ruby", "lib/ruby", "lib/*/ruby", "lib/*/rubygems-integration", "share/rubygems-integration",
            "share/zoneinfo"))

    def add_python(self):
        packages = "django asgiref pytz sqlparse gunicorn pkg_resources packaging psycopg2".split()
        self.add("python", images.programs("python3"), self.installed(
            "python", "lib/python3.*", "share/zoneinfo", *(f"lib/python3/dist-packages/{one}" for one in packages)))

    def node_layers(self):
        return images.programs("node"), self.installed("node", *(
            f"share/nodejs/{name}" for name in ("acorn", "acorn-walk", "cjs-module-lexer", "minimatch", "undici")))

    def add_node(self, modules):
        """A build has no network, so localhost/node-build has the application's packages."""
        node = self.node_layers()
        with tarfile.open(self.home / "modules.tar", "w") as archive:
            archive.add(modules, "app/node_modules")
        self.add("node", *node)
        self.add("node-build", *node, archive.name)

    def add_nginx(self):
        files = images.layer(images.file("etc/nginx/nginx.conf", NGINX_CONF),
                             images.directory("var/lib/nginx", owner=1000))
        self.add("nginx-unprivileged", images.programs("nginx"), files, User="1000", StopSignal="SIGQUIT",
                 Cmd=["nginx", "-g", "daemon off;"])
