"""The rules for src/shim: few modules start processes, decisions do no I/O, and a class is in one file.

A module is a header and the source file of the same name. check_layers.py applies these rules.
"""
import pathlib
import re

from check_ops import METHOD, is_among

# What the key matches may appear only in the modules of its value. The anchor, the installer and a
# container's holder are processes of their own.
RESERVED = {
    r"\bspawn\(": "shim/os/spawn shim/launch/launcher",
    r"\b(v?fork|clone|waitpid|waitid|wait4)\(|\bSYS_(clone|wait)\w*":
        "shim/os/spawn shim/os/child shim/os/blocking_children shim/launch/keeper shim/handover/anchor shim/install/*",
    r"\b(runSubprocess|posix_spawnp?|popen|system)\(": "shim/install/*",
}
DECISIONS = "shim/decide/*"
# All that those may include, beside the standard C++ headers.
PURE = """protocol/* model/* shim/decide/* shim/persist/records base/clock base/result base/split base/text
          base/time_zone"""
ONE_FILE_PER_CLASS = "shim/decide/* shim/launch/* shim/platform/* shim/prepare/* shim/supervise/*"
MODULE_LISTS = [*RESERVED.values(), DECISIONS, PURE, ONE_FILE_PER_CLASS]


def problems(source: pathlib.Path) -> list[str]:
    found = []
    homes: dict[str, str] = {}
    for path in sorted([*source.glob("shim/**/*.h"), *source.glob("shim/**/*.cc")]):
        where = f"src/{path.relative_to(source)}:1"
        module = path.relative_to(source).with_suffix("").as_posix()
        code = re.sub(r"//.*", "", path.read_text(encoding="utf-8"))
        for pattern, allowed in RESERVED.items():
            if (use := re.search(pattern, code)) and not is_among(module, allowed):
                found.append(f"{where}: only {allowed} may use {use[0]}")
        if is_among(module, DECISIONS):
            found += [f"{where}: shim/decide does no I/O, and may not include {name}.h"
                      for name in re.findall(r'#include [<"](.*)\.h(?:pp)?[>"]', code) if not is_among(name, PURE)]
        if is_among(module, ONE_FILE_PER_CLASS):
            found += [f"{where}: {owner} also has methods in {homes[owner]}"
                      for owner in set(METHOD.findall(code)) if homes.setdefault(owner, module) != module]
    return found
