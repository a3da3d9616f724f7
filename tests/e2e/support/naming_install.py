"""Installs the naming libraries (clusterctl-naming) as the packages do, and builds the Java sample with them."""

import shutil
import sys
from pathlib import Path

from harness import BUILD_DIR, TOP
from recipe_steps import follow_steps

sys.path.insert(0, f"{TOP}/packaging")
from build import install_naming_libraries  # noqa: E402

EXAMPLE = Path(TOP, "examples/naming")


def install_libraries(directory):
    """Returns the prefix."""
    prefix = Path(directory, "prefix")
    install_naming_libraries(Path(BUILD_DIR), prefix)
    return prefix


def deploy_java_sample(cluster, prefix):
    """Follows the sample's README. The service `client` then sends requests to `orders`."""
    shutil.copytree(EXAMPLE / "java", Path(cluster.directory, "java"))
    follow_steps(cluster, (EXAMPLE / "README.md").read_text().replace("/usr/share/java", f"{prefix}/share/java"))
