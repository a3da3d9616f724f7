"""The order of the folders of ops and of the shim: each may include only those listed before it.

A module that lies directly in a layer, such as shim/host, counts as a folder. check_layers.py applies these rules.
"""
import pathlib
import re

FLOORS = {
    "ops": """fleet state core advice serving plan checkout secrets etcd effects artifacts rendering ports
              serving_checks data placement backup runs acme ingress masters teams engine guests doctor queries
              change commands""".split(),
    "shim": """os persist decide handover logs records monitor data image storage releases launch forward chain nat
               container host discovery install prepare runs supervise links ingress backup platform control daemon
               main embedded""".split(),
}
MOST_MODULES = {"ops": 35}

# (including module, included module)
EXCEPTIONS = {
    # Six old modules are on the wrong floor. Remove their rows when those modules are redesigned.
    ("shim/discovery/naming_server", "shim/control/control_server"),
    ("shim/runs/run_input", "shim/control/control_server"),
    ("shim/supervise/cores", "shim/control/control_server"),
    ("shim/install/install", "shim/control/control_client"),
    ("shim/install/rootless", "shim/control/control_client"),
    ("shim/host", "shim/supervise/sockets"),
    ("shim/handover/anchor", "shim/logs/log_mover"),
    ("shim/persist/lost_state", "shim/decide/forwarded_links"),
    ("shim/persist/lost_state", "shim/releases/generation_files"),
    ("shim/releases/specs", "shim/host"),
    ("shim/releases/specs", "shim/runs/in_progress"),
    ("shim/releases/specs", "shim/supervise/crash_files"),
    # These run a host's program through the launcher, which itself needs users and releases.
    ("shim/os/nss", "shim/launch/command"),
    ("shim/data/own_account", "shim/launch/command"),
}


def modules_below(source: pathlib.Path, layer: str) -> dict[pathlib.Path, str]:
    """Each file of a layer, with its module: ops/plan/intent.cc -> ops/plan/intent."""
    return {path: path.relative_to(source).with_suffix("").as_posix()
            for path in sorted((source / layer).rglob("*")) if path.suffix in (".h", ".cc")}


def problems(source: pathlib.Path, floors=FLOORS, exceptions=EXCEPTIONS, most_modules=MOST_MODULES) -> list[str]:
    found = []
    unused = set(exceptions)
    for layer, order in floors.items():
        folders: dict[str, set[str]] = {}
        for path, module in modules_below(source, layer).items():
            folder = module.split("/")[1]
            folders.setdefault(folder, set()).add(module)
            above = order[order.index(folder) + 1:] if folder in order else []
            for included in re.findall(rf'#include "({layer}/.*)\.h"', path.read_text(encoding="utf-8")):
                unused.discard((module, included))
                if included.split("/")[1] in above and (module, included) not in exceptions:
                    found.append(f"src/{path.relative_to(source)}:1: {included}.h is on a higher floor")
        found += [f"src/{layer}/{folder}:1: not in the order of folders" for folder in folders if folder not in order]
        found += [f"src/{layer}/{folder}:1: listed, but has no file" for folder in order if folder not in folders]
        found += [f"src/{layer}/{folder}:1: more than {most_modules[layer]} modules; split it"
                  for folder, modules in folders.items() if len(modules) > most_modules.get(layer, len(modules))]
    return found + [f"src/{module}:1: the exception for {included} is unused" for module, included in sorted(unused)]
