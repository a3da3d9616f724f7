"""A Node application in which one file changes, as a directory and as an image."""

import importlib
import shutil
import subprocess
import tarfile
from pathlib import Path
from typing import Any

WEB = Path(__file__).parents[2] / "web"
MODULES = WEB / "node_modules"
LEAST_FILES = 20_000
SERVER = 'require("http").createServer((_, reply) => reply.end("%s")).listen(process.argv[2]);\n'


class Application:
    def __init__(self, home: Path, quick: bool) -> None:
        self.directory = home / "app"
        self.modules_layer = home / "modules.tar"
        self.images = importlib.import_module("images")
        self.version = 0
        subprocess.run([WEB / "run", "node", "--version"], check=True, stdout=subprocess.DEVNULL)  # installs MODULES
        source = MODULES / "eslint" if quick else MODULES
        self.files = 0
        while self.files < (1 if quick else LEAST_FILES):
            copy = shutil.copytree(source, self.directory / f"packages/{self.files}/node_modules", symlinks=True)
            self.files += sum(path.is_file() for path in copy.rglob("*"))
        with tarfile.open(self.modules_layer, "w") as layer:
            layer.add(self.directory, "app")
            if Path("/usr/share/nodejs").exists():  # Debian's node loads parts of itself from there
                layer.add("/usr/share/nodejs")

    def edit(self) -> str:
        """Returns the new version, with which the server answers."""
        self.version += 1
        (self.directory / "server.js").write_text(SERVER % self.version)
        return str(self.version)

    def image(self) -> Any:
        images = self.images
        top = images.layer(images.file("app/server.js", SERVER % self.version))
        return images.Image([*images.base(), images.programs("node"), self.modules_layer, top],
                            Cmd=["node", "/app/server.js", "80"])
