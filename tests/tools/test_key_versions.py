"""The `since` lines of the key reference, against the schemas of the releases."""

import json
import subprocess
import sys
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "packaging"))
from key_reference import keys_of  # noqa: E402

RELEASES_WITH_MASTERS = {"0.2.0": "b30194d", "0.3.0": "99828b47", "0.4.0": "f26b3c12", "0.5.0": "6c073ff6",
                         "0.6.0": "b64c4ec8", "0.7.0": "864bae57", "0.8.0": "c5b2fbcb", "0.9.0": "e00e6c4a",
                         "0.10.0": "ffa64b64"}


def paths_in(schema, prefix=""):
    if not isinstance(schema, dict):
        return
    for part in [*schema.get("anyOf", []), schema.get("items")]:
        yield from paths_in(part, prefix)
    for name, child in {**schema.get("properties", {}), "NAME": schema.get("additionalProperties")}.items():
        if isinstance(child, dict):
            yield prefix + name
            yield from paths_in(child, f"{prefix}{name}.")


def released_paths(commit, kind):
    shown = subprocess.run(["git", "-C", TOP, "show", f"{commit}:inventory/schemas/{kind}.json"], capture_output=True)
    if shown.returncode:
        raise unittest.SkipTest("this checkout lacks the history of the releases")
    return set(paths_in(json.loads(shown.stdout)))


def numbers(version):
    return [int(part) for part in (version or "0").split(".")]


class KeyVersions(unittest.TestCase):
    def test_a_key_has_a_later_version_exactly_if_a_release_lacks_it(self):
        for kind in ("cluster", "service"):
            keys = keys_of(kind)
            for release, commit in RELEASES_WITH_MASTERS.items():
                later = tuple(f"{path}." for path, entry in keys.items() if numbers(entry.since) > numbers(release))
                self.assertEqual({path for path in keys if f"{path}.".startswith(later)},
                                 set(keys) - released_paths(commit, kind), f"`since` in {kind}.txt, for {release}")


if __name__ == "__main__":
    unittest.main()
