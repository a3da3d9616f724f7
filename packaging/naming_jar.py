#!/usr/bin/env python3
"""Compiles the Java naming library in java/, and writes PREFIX/share/java/clusterctl-naming.jar."""

import argparse
import shutil
import sys
import tempfile
import zipfile
from pathlib import Path

from commands import TOP, PackagingError, output_of

JAR = "share/java/clusterctl-naming.jar"
OLDEST_JDK = "17"
MANIFEST = b"Manifest-Version: 1.0\r\nAutomatic-Module-Name: clusterctl.naming\r\n\r\n"


def require_jdk() -> None:
    if not shutil.which("javac"):
        raise PackagingError(f"clusterctl-naming.jar needs JDK {OLDEST_JDK} or newer, and javac is missing; "
                             "run: sudo apt-get install --no-install-recommends default-jdk-headless")


def compiled_classes() -> dict[str, bytes]:
    require_jdk()
    with tempfile.TemporaryDirectory(prefix="clusterctl-jar-") as classes:
        output_of("javac", "--release", OLDEST_JDK, "-g", "-encoding", "UTF-8", "-d", classes,
                  *sorted((TOP / "java").rglob("*.java")))
        return {str(path.relative_to(classes)): path.read_bytes() for path in sorted(Path(classes).rglob("*.class"))}


def install(prefix: Path) -> Path:
    """The entries have a fixed time, so that the same compiler gives the same jar."""
    entries = {"META-INF/MANIFEST.MF": MANIFEST, **compiled_classes()}
    path = prefix / JAR
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)  # a running JVM keeps reading the old file
    with zipfile.ZipFile(path, "w") as jar:
        for name, content in entries.items():
            jar.writestr(zipfile.ZipInfo(name), content, zipfile.ZIP_DEFLATED)
    path.chmod(0o644)
    return path


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=Path, metavar="PREFIX")
    try:
        print(f"-- Installing: {install(parser.parse_args().prefix)}")
    except (PackagingError, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
