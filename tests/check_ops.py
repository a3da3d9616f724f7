#!/usr/bin/env python3
"""The rules for src/ops: no include cycle between modules, no long file, and few modules with effects.

A module is a header and the source file of the same name. check_layers.py applies these rules.
"""
import fnmatch
import graphlib
import pathlib
import re

MOST_LINES = 600
EFFECTS = re.compile(r"\b((Allocate|Prepare|Start|Stop|Restart|Reconfigure|Signal|Forget|Fence)Request"
                     r"|updateEndpoints|replaceEndpoints|deleteService)\b")
MAY_HAVE_EFFECTS = "ops/effects/effects ops/state/records"  # the latter defines the register writes

# A list of modules is a string of shell patterns. Each pattern must match a module.
DECISIONS = "ops/change/decide*"
PURE = """ops/plan/* ops/serving/* ops/advice/* ops/core/snapshot* ops/core/lost_instances ops/backup/restore_plan
          ops/state/release_order ops/checkout/settings_marks ops/data/storage_warnings ops/doctor/trouble
          ops/doctor/core_dump_command ops/doctor/remedies_host ops/ingress/answer_verdict ops/placement/host_load
          ops/placement/scaling ops/ports/exposure ops/ports/firewall_advice ops/ports/port_hint
          ops/runs/work_in_progress ops/serving_checks/lapse_verdict ops/artifacts/chain_order"""
REMEDIES = "ops/advice/remedies* ops/doctor/remedies_host"

# What the key matches may appear only in the modules of its value.
RESERVED = {
    r"(effects_?|Effects\(.*\))\s*\.(allocate|prepare|start|restart|stop|hold|remove|signal|reload"
    r"|reconfigure|changeEndpoints|swapEndpoints)\(": "ops/engine/steps_*",
    r"\.fence\(\)": "ops/engine/change",  # part of taking a lock over
    r"\.deleteRecords\(\)": "ops/engine/execute_intent",  # the commit of a removal
    r"\bplanRollout\(|\bplanRestart\(": "ops/plan/intent",
    r'"ops/engine/steps\.h"': "ops/engine/steps_* ops/engine/executor",
    r'\baction [!=]= "': "cli/* serve/api/*",  # an operation decides by its request, not by a command's name
    # All others read an open rollout through ops/state/open_change.
    r"\brolling_back_to\b|(?<!upgrade)(?<!wave)[.>]canary\b|[.>](rolling_to|rolling_by|moving|targets\.open)"
    r"(\[[^]]*\])?( = |\.(clear|reset|erase|emplace|insert)\()": "ops/state/* ops/plan/desired_edits",
    # All others ask ops/state/operator_state, or a Standing. The last six modules predate it.
    r"[dD]esired(\(\))?(\.|->)held\b|[!=]= EndpointState::kDraining":
        """ops/state/* ops/plan/desired_edits ops/commands/lifecycle ops/commands/migrate ops/commands/rollback
           ops/core/render ops/engine/sync ops/queries/condition""",
    r"\bFailurePolicy( \w+)?\{": "ops/plan/failure_policy",  # all others name a PlanKind
    r"\bupdateDesired\(": "ops/effects/effects ops/state/records",
    r"\bDesiredEdit\s*\{|DesiredEdit \w+\s*[={]": "ops/plan/desired_edits",
}
# What the key matches may not appear in the modules of its first value, unless they are in the second.
FORBIDDEN = {
    r"\bOperation\b": (f"{DECISIONS} {PURE}", ""),
    r"\bRegisters\b|->(shim|link|exec)\b|\.action\b": (DECISIONS, ""),
    r"'clusterctl[ \"]": (f"{PURE} serve/core/*", f"{REMEDIES} ops/advice/next_step"),  # the remedies give all advice
    r"\bdry_run\b": ("ops/change/observe* ops/change/decide* ops/change/carry_out*", ""),
}
MODULE_LISTS = [MAY_HAVE_EFFECTS, *RESERVED.values(), *(modules for pair in FORBIDDEN.values() for modules in pair)]
METHOD = re.compile(r"^\w[^(\n]*\b([A-Z]\w+)::~?\w+\(", re.M)


def is_among(module: str, patterns: str) -> bool:
    return any(fnmatch.fnmatchcase(module, pattern) for pattern in patterns.split())


def problems(source: pathlib.Path) -> list[str]:
    found = []
    includes: dict[str, set[str]] = {}
    homes: dict[str, str] = {}
    for path in sorted([*source.glob("ops/**/*.h"), *source.glob("ops/**/*.cc"), *source.glob("cli/**/*.cc"),
                        *source.glob("serve/**/*.cc")]):
        name = path.relative_to(source)
        module = name.with_suffix("").as_posix()
        text = path.read_text(encoding="utf-8")
        if (effect := EFFECTS.search(text)) and not is_among(module, MAY_HAVE_EFFECTS):
            found.append(f"src/{name}:1: only ops/effects/effects may use {effect[0]}")
        for pattern, allowed in RESERVED.items():
            if (use := re.search(pattern, text)) and not is_among(module, allowed):
                found.append(f"src/{name}:1: only {allowed} may use {use[0]}")
        for pattern, (modules, exempt) in FORBIDDEN.items():
            if is_among(module, modules) and not is_among(module, exempt) and (use := re.search(pattern, text)):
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
