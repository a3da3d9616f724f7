"""Sets up the cross build for arm64 in build/aarch64, with the arm64 libraries in a private sysroot."""

import shutil
from pathlib import Path

import debian_archive
from commands import TOP, PackagingError, output_of, run
from system import versioned

TRIPLET = "aarch64-linux-gnu"
STRIP = f"{TRIPLET}-strip"
COMPILER = f"{TRIPLET}-g++"
# The packages in which CMake looks for files of the target's architecture.
LIBRARIES = ("libssl-dev", "zlib1g-dev", "libzstd-dev", "libyaml-cpp-dev", "libfmt-dev", "libssh-dev",
             "libarchive-dev", "libbz2-dev", "liblzma-dev", "nettle-dev", "libboost-dev")
WORK = TOP / "build/aarch64"
SYSROOT = WORK / "sysroot"


def unpacked_packages() -> dict[str, Path]:
    return {path.name.split("_")[0]: path for path in SYSROOT.glob("*.deb")}


def create_sysroot() -> None:
    """Also discards the build, because the unpacked files are older than its objects."""
    shutil.rmtree(WORK, ignore_errors=True)
    try:
        packages = debian_archive.download("arm64", map(versioned, LIBRARIES), WORK / "apt", dependencies=False)
    except PackagingError as error:
        raise PackagingError(f"cannot download the arm64 libraries; --no-aarch64 skips them: {error}") from error
    for package in packages:
        run("dpkg-deb", "--extract", package, SYSROOT)
        package.rename(SYSROOT / package.name)


def configure() -> Path:
    """Returns the build directory. Downloads the libraries once; delete build/aarch64 to get their updates."""
    if not shutil.which(COMPILER):
        raise PackagingError(f"{COMPILER} is missing; run `sudo tools/install_toolchain aarch64`, or pass --no-aarch64")
    if set(unpacked_packages()) != set(map(versioned, LIBRARIES)):
        create_sysroot()
    usr, tree = SYSROOT / "usr", WORK / "cmake"
    settings = {
        "CMAKE_BUILD_TYPE": "Release", "BUILD_TESTING": "OFF",
        "CMAKE_SYSTEM_NAME": "Linux", "CMAKE_SYSTEM_PROCESSOR": "aarch64", "CMAKE_LIBRARY_ARCHITECTURE": TRIPLET,
        "CMAKE_C_COMPILER": f"{TRIPLET}-gcc", "CMAKE_CXX_COMPILER": COMPILER, "GNU_STRIP": shutil.which(STRIP),
        "CMAKE_PREFIX_PATH": usr, "OPENSSL_USE_STATIC_LIBS": "ON",
        # OpenSSL's headers for this CPU. Header-only libraries come from the build machine.
        # -Wno-psabi drops notes about linking with code from GCC 9.
        "CMAKE_CXX_FLAGS": f"-isystem {usr}/include/{TRIPLET} -Wno-psabi",
    }
    output_of("cmake", "-S", TOP, "-B", tree, "-G", "Ninja", *(f"-D{name}={value}" for name, value in settings.items()))
    return tree
