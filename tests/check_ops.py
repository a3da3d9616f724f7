#!/usr/bin/env python3
"""The rules for src/ops: no include cycle between modules, no long file, and few modules with effects.

A module is a header and the source file of the same name. check_layers.py applies these rules.
"""
import graphlib
import pathlib
import re

MOST_LINES = 600
EFFECTS = re.compile(r"\b((Allocate|Prepare|Start|Stop|Restart|Reconfigure|Signal|Forget|Fence)Request"
                     r"|updateEndpoints|replaceEndpoints|deleteService)\b")
MAY_HAVE_EFFECTS = {"ops/effects/effects", "ops/state/records"}  # the latter defines the register writes

# What the key matches may appear only in the modules that its value matches.
RESERVED = {
    r"(effects_?|Effects\(.*\))\s*\.(allocate|prepare|start|restart|stop|hold|remove|signal|reload"
    r"|reconfigure|changeEndpoints|swapEndpoints)\(": r"ops/engine/steps_\w+",
    r"\.fence\(\)": r"ops/engine/change",  # part of taking a lock over
    r"\.deleteRecords\(\)": r"ops/engine/execute_intent",  # the commit of a removal
    r"\bplanRollout\(|\bplanRestart\(": r"ops/plan/intent",
    r'"ops/engine/steps\.h"': r"ops/engine/(steps_\w+|executor)",
    r'\baction [!=]= "': r"(cli|serve/api)/.*",  # an operation decides by its request, not by a command's name
    # All others read an open rollout through ops/state/open_change.
    r"\brolling_back_to\b|(?<!upgrade)(?<!wave)[.>]canary\b|[.>](rolling_to|rolling_by|moving|targets\.open)"
    r"(\[[^]]*\])?( = |\.(clear|reset|erase|emplace|insert)\()": r"ops/state/\w+|ops/plan/desired_edits",
    r"\bupdateDesired\(": r"ops/(effects/effects|state/records)",
    r"\bDesiredEdit\s*\{|DesiredEdit \w+\s*[={]": r"ops/plan/desired_edits",
}
# What the key matches may not appear in the modules that its value matches.
FORBIDDEN = {
    r"\bOperation\b|\bRegisters\b|->(shim|link|exec)\b|\.action\b": r"ops/change/decide\w*",
    r"'clusterctl[ \"]": r"(ops/plan|serve/core)/(?!remedies)\w+",  # advice comes from the remedies
    r"\bdry_run\b": r"ops/change/(observe|decide|carry_out)\w*",
}
METHOD = re.compile(r"^\w[^(\n]*\b([A-Z]\w+)::~?\w+\(", re.M)


def problems(source: pathlib.Path) -> list[str]:
    found = []
    includes: dict[str, set[str]] = {}
    homes: dict[str, str] = {}
    for path in sorted([*source.glob("ops/**/*.h"), *source.glob("ops/**/*.cc"), *source.glob("cli/**/*.cc"),
                        *source.glob("serve/**/*.cc")]):
        name = path.relative_to(source)
        module = name.with_suffix("").as_posix()
        text = path.read_text(encoding="utf-8")
        if (effect := EFFECTS.search(text)) and module not in MAY_HAVE_EFFECTS:
            found.append(f"src/{name}:1: only ops/effects/effects may use {effect[0]}")
        for pattern, allowed in RESERVED.items():
            if (use := re.search(pattern, text)) and not re.fullmatch(allowed, module):
                found.append(f"src/{name}:1: only {allowed} may use {use[0]}")
        for pattern, modules in FORBIDDEN.items():
            if re.fullmatch(modules, module) and (use := re.search(pattern, text)):
                found.append(f"src/{name}:1: this module may not use {use[0]}")
        if module.startswith("ops/"):
            for owner in set(METHOD.findall(text)):
                if homes.setdefault(owner, module) != module:
                    found.append(f"src/{name}:1: {owner} also has methods in {homes[owner]}")
            includes.setdefault(module, set()).update(set(re.findall(r'#include "(ops/.*)\.h"', text)) - {module})
            if text.count("\n") > MOST_LINES:
                found.append(f"src/{name}:1: more than {MOST_LINES} lines; split it")
    try:
        graphlib.TopologicalSorter(includes).prepare()
    except graphlib.CycleError as error:
        cycle = error.args[1]
        found.append(f"src/{min(cycle)}.h:1: include cycle: {' <- '.join(cycle)}")
    return found
