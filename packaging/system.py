"""What differs between the systems that build the packages."""

import re
from pathlib import Path

from commands import PackagingError, output_of


def versioned(package: str) -> str:
    """The package that has the library's files on this system, such as libboost1.83-dev for libboost-dev."""
    if package == "libboost-dev":
        return output_of("dpkg-query", "--search", "/usr/include/boost/version.hpp").split(":")[0]
    return package


def gcc_source(compiler: str) -> str:
    """The source and version of the compiler's runtime libraries. The compiler need not be Debian's."""
    version = output_of(compiler, "-dumpfullversion")
    return f"gcc-{version.split('.')[0]} (= {version})"


def needed_glibc(program: Path) -> str:
    """The oldest glibc that has all symbols of the program."""
    versions: list[str] = re.findall(r"\bGLIBC_(\d[\d.]*)", output_of("readelf", "--version-info", program))
    if not versions:
        raise PackagingError(f"{program} is not linked with glibc")
    return max(versions, key=lambda version: [int(part) for part in version.split(".")])
