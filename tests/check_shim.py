"""The rules for src/shim: few modules start processes, decisions do no I/O, and a class is in one file.

A module is a header and the source file of the same name. check_layers.py applies these rules.
"""
import pathlib
import re

from check_ops import METHOD

# What the key matches may appear only in the modules that its value matches. The anchor, the installer and a
# container's holder are processes of their own.
RESERVED = {
    r"\bspawn\(": r"os/spawn|launch/launcher",
    r"\b(v?fork|clone|waitpid|waitid|wait4)\(|\bSYS_(clone|wait)\w*":
        r"os/spawn|launch/(child|keeper)|handover/anchor|os/blocking_children|install/\w+",
    r"\b(runSubprocess|posix_spawnp?|popen|system)\(": r"install/\w+",
}
# All that decide/ may include. The standard C++ headers have no ".h".
PURE = re.compile(r"\w+|(protocol|model|shim/decide)/.*|shim/(persist/records|decide/purpose)\.h"
                  r"|base/(clock|result|split|text|time_zone)\.h")
ONE_FILE_PER_CLASS = ("decide/", "launch/", "platform/", "supervise/")


def problems(source: pathlib.Path) -> list[str]:
    found = []
    homes: dict[str, str] = {}
    for path in sorted([*source.glob("shim/**/*.h"), *source.glob("shim/**/*.cc")]):
        where = f"src/{path.relative_to(source)}:1"
        module = path.relative_to(source / "shim").with_suffix("").as_posix()
        code = re.sub(r"//.*", "", path.read_text(encoding="utf-8"))
        for pattern, allowed in RESERVED.items():
            if (use := re.search(pattern, code)) and not re.fullmatch(allowed, module):
                found.append(f"{where}: only {allowed} may use {use[0]}")
        if module.startswith("decide/"):
            found += [f"{where}: shim/decide does no I/O, and may not include {name}"
                      for name in re.findall(r'#include [<"](.*)[>"]', code) if not PURE.fullmatch(name)]
        if module.startswith(ONE_FILE_PER_CLASS):
            found += [f"{where}: {owner} also has methods in {homes[owner]}"
                      for owner in set(METHOD.findall(code)) if homes.setdefault(owner, module) != module]
    return found
