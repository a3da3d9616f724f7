#!/usr/bin/env python3
"""Writes a Debian package and a tarball for each architecture, and their SHA256SUMS, to build/dist."""

import argparse
import gzip
import hashlib
import os
import shutil
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import cross
import naming_jar
import notices
from commands import TOP, PackagingError, output_of, run
from system import gcc_source, needed_glibc, versioned

DOC_DIR = "share/doc/clusterctl"

CONTROL = """\
Package: clusterctl
Version: {version}
Architecture: {architecture}
Maintainer: {maintainer}
Installed-Size: {kibibytes}
Depends: libc6 (>= {glibc})
Recommends: openssh-client
Suggests: skopeo
Static-Built-Using: {libraries}
Section: admin
Priority: optional
Description: deploy and supervise services on Linux hosts over SSH
 clusterctl copies immutable releases and generated configs to hosts, runs
 them under a small supervisor, and performs rolling upgrades with automatic
 rollback. The hosts need only sshd.
 .
 The package also has the naming library for C, C++ and Java clients.
"""


@dataclass(frozen=True)
class Program:
    path: Path
    build: Path  # the build directory, which has the naming library for the same architecture
    architecture: str  # Debian's name, such as amd64
    is_cross: bool = False


@dataclass(frozen=True)
class Release:
    version: str
    program: Program
    timestamp: int  # of every packed file, so that the same build gives the same archives
    fast: bool  # prefer fast compression to small files

    def file_name(self, suffix: str) -> str:
        return f"clusterctl_{self.version}_{self.program.architecture}{suffix}"


def maintainer() -> str:
    name = os.environ.get("DEBFULLNAME", "clusterctl maintainers")
    return f"{name} <{os.environ.get('DEBEMAIL', 'maintainers@clusterctl.invalid')}>"


def source_timestamp() -> int:
    if "SOURCE_DATE_EPOCH" in os.environ:
        return int(os.environ["SOURCE_DATE_EPOCH"])
    try:
        return int(output_of("git", "-C", TOP, "log", "-1", "--format=%ct"))
    except PackagingError:  # not a git checkout
        return int(time.time())


def compile_target(build: Path, target: str) -> None:
    run("cmake", "--build", build, "--target", target, "-j", str(len(os.sched_getaffinity(0))))


def install_naming_libraries(build: Path, prefix: Path) -> None:
    """The C and C++ library of `build`, and the jar."""
    output_of("cmake", "--install", build, "--component", "naming", "--prefix", prefix)
    naming_jar.install(prefix)


def stage(build: Path, prefix: Path, release: Release) -> None:
    """Creates the tree that both archives contain. The manual and the completions come from the native `build`."""
    install_naming_libraries(release.program.build, prefix)
    output_of("cmake", "--install", build, "--component", "clusterctl", "--prefix", prefix)
    run(cross.STRIP if release.program.is_cross else "strip", "-o", prefix / "bin/clusterctl", release.program.path)
    for page in list(prefix.glob("share/man/man*/*")):
        page.with_name(page.name + ".gz").write_bytes(gzip.compress(page.read_bytes(), mtime=0))
        page.unlink()
    (prefix / DOC_DIR / "copyright").write_text(notices.copyright_text(release.timestamp), "utf-8")
    changelog = notices.changelog_text(release.version, maintainer(), release.timestamp)
    (prefix / DOC_DIR / "changelog.gz").write_bytes(gzip.compress(changelog.encode(), mtime=0))
    licenses = prefix / DOC_DIR / "licenses"
    licenses.mkdir()
    for package in notices.linked_packages():
        shutil.copyfile(f"/usr/share/doc/{versioned(package)}/copyright", licenses / package)


def write_tarball(prefix: Path, release: Release, out: Path) -> Path:
    path = out / release.file_name(".tar.gz")
    run("tar", "--create", "--file", path, "--directory", prefix.parent, "--sort=name", "--owner=0", "--group=0",
        "--numeric-owner", f"--mtime=@{release.timestamp}",
        f"--use-compress-program=gzip -n {'-1' if release.fast else '-9'}", prefix.name)
    return path


def source_of(package: str, program: Program) -> str:
    """The source package and version of a library in the program."""
    if package == "libstdc++6":
        return gcc_source(cross.COMPILER if program.is_cross else "g++")
    query: tuple[str, str | Path] = ("dpkg-query", versioned(package))
    if program.is_cross and package in cross.LIBRARIES:
        query = ("dpkg-deb", cross.unpacked_packages()[versioned(package)])
    elif program.is_cross and package == "libc6-dev":
        query = ("dpkg-query", "libc6-dev-arm64-cross")
    tool, subject = query
    # A package that is installed for several architectures has a line for each.
    return output_of(tool, "--show", "--showformat=${source:Package} (= ${source:Version})\n", subject).splitlines()[0]


def control_file(root: Path, release: Release) -> str:
    return CONTROL.format(
        version=release.version, architecture=release.program.architecture, maintainer=maintainer(),
        glibc=needed_glibc(release.program.path),
        kibibytes=sum(path.stat().st_size // 1024 + 1 for path in root.rglob("*") if path.is_file()),
        libraries=", ".join(sorted({source_of(package, release.program) for package in notices.linked_packages()})))


def write_deb(prefix: Path, release: Release, out: Path) -> Path:
    root = prefix.parent / "deb"
    shutil.copytree(prefix, root / "usr")
    # Debian's zsh does not search /usr/share/zsh/site-functions.
    (root / "usr/share/zsh/site-functions").rename(root / "usr/share/zsh/vendor-completions")
    (root / "usr/share/lintian/overrides").mkdir(parents=True)
    shutil.copyfile(TOP / "packaging/lintian-overrides", root / "usr/share/lintian/overrides/clusterctl")
    control = control_file(root, release)
    (root / "DEBIAN").mkdir()
    (root / "DEBIAN/control").write_text(control, "utf-8")
    path = out / release.file_name(".deb")
    compression = ("-Zgzip", "-z1") if release.fast else ("-Zxz",)
    output_of("env", f"SOURCE_DATE_EPOCH={release.timestamp}", "dpkg-deb", "--root-owner-group", *compression,
              "--build", root, path)
    return path


def write_checksums(files: list[Path], out: Path) -> Path:
    path = out / "SHA256SUMS"
    path.write_text("".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files))
    return path


def wants_aarch64(options: argparse.Namespace, architecture: str) -> bool:
    if options.aarch64 and architecture != "amd64":
        raise PackagingError(f"--aarch64 needs an amd64 machine, and this one is {architecture}; omit the option")
    if options.aarch64 is not None:
        return bool(options.aarch64)
    return not options.build and architecture == "amd64"


def native_build(given: Path | None) -> Path:
    build = (given or TOP / "build/release").resolve()
    if not given:
        output_of("cmake", "-S", TOP, "--preset", "release")
        compile_target(build, "clusterctl")
        compile_target(build, "clusterctl_naming")
    for product in "clusterctl", "src/naming/libclusterctl-naming.a":
        if not (build / product).is_file():
            raise PackagingError(f"{build}/{product} does not exist; build it first, or omit --build")
    return build


def link_with_both_shims(build: Path, other_build: Path) -> Path:
    """Returns the clusterctl of `build`, with the shim of `other_build` beside its own."""
    compile_target(other_build, "shim_stripped")
    shutil.copyfile(other_build / "clusterctl-shim", build / "package/other-shim")
    compile_target(build, "clusterctl_package")
    return build / "package/clusterctl"


def build_programs(build: Path, architecture: str, cross_build: Path | None) -> list[Program]:
    if cross_build is None:
        return [Program(build / "clusterctl", build, architecture)]
    compile_target(cross_build, "clusterctl_naming")
    return [Program(link_with_both_shims(build, cross_build), build, architecture),
            Program(link_with_both_shims(cross_build, build), cross_build, "arm64", is_cross=True)]


def make_packages(options: argparse.Namespace) -> list[Path]:
    # Whatever is missing shows before the long build.
    naming_jar.require_jdk()
    architecture = output_of("dpkg", "--print-architecture")
    cross_build = cross.configure() if wants_aarch64(options, architecture) else None
    build = native_build(options.build)
    version = output_of(build / "clusterctl", "--version").split()[1]
    out: Path = options.out.resolve()
    out.mkdir(parents=True, exist_ok=True)
    archives: list[Path] = []
    for program in build_programs(build, architecture, cross_build):
        release = Release(version, program, source_timestamp(), options.fast)
        with tempfile.TemporaryDirectory(prefix="clusterctl-package-") as work:
            prefix = Path(work, release.file_name(""))
            stage(build, prefix, release)
            archives += [write_deb(prefix, release, out), write_tarball(prefix, release, out)]
        print(f"the {program.architecture} binary needs glibc {needed_glibc(program.path)} or newer", file=sys.stderr)
    return [*archives, write_checksums(archives, out)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, metavar="DIR",
                        help="package this finished build instead of building the release preset")
    parser.add_argument("--out", type=Path, default=TOP / "build/dist", metavar="DIR",
                        help="directory for the packages (default: build/dist)")
    parser.add_argument("--aarch64", action=argparse.BooleanOptionalAction,
                        help="also build the arm64 packages, and embed both shims in each program; by default this "
                             "is done on x86-64 if --build is not given")
    parser.add_argument("--fast", action="store_true", help="compress quickly, for tests")
    options = parser.parse_args()
    os.umask(0o022)
    try:
        print(*make_packages(options), sep="\n")
    except (PackagingError, OSError) as error:
        print(f"packaging failed: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
