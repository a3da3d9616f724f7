#!/usr/bin/env python3
"""Records the stored data of a released build in tests/compat/VERSION, or its interface in surface.json. Needs root.

Run it again only to cover more of that build, never to make a failing test pass.
"""

import argparse
import json
import pathlib

import etcd_data
import stored_data
import surface
from compat_cluster import HERE, RELEASES, CompatCluster, is_at_least


def record_surface(binary):
    with CompatCluster(binary) as cluster:
        steps = surface.Session(cluster).run()
    recorded = {"commands": surface.command_line(binary), "short_options": surface.short_options(binary),
                "manifest_keys": surface.manifest_keys(binary), "schema_keys": surface.schema_keys(binary),
                "steps": steps}
    (HERE / "surface.json").write_text(json.dumps(recorded, indent=1) + "\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--old", required=True, type=pathlib.Path, help="build directory of a released commit")
    parser.add_argument("part", choices=["data", "etcd", "surface"], help="data.tar.gz, etcd.tar.gz or surface.json")
    options = parser.parse_args()
    binary = options.old.resolve() / "clusterctl"
    release = surface.version_of(binary) if binary.exists() else None
    if release not in RELEASES:
        parser.error(f"{binary} is no released clusterctl; `./dev compat` builds those in build/compat")
    (HERE / release).mkdir(exist_ok=True)
    if options.part == "surface":
        record_surface(binary)
    else:
        with CompatCluster(binary, containers=is_at_least(release, "0.4.0")) as cluster:
            (stored_data if options.part == "data" else etcd_data).record(cluster, release)


if __name__ == "__main__":
    main()
