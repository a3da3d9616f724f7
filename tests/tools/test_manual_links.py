"""Every link in the Markdown pages leads somewhere, and the manual's index lists every page."""

import os
import re
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"


def pages(root):
    for folder, folders, files in os.walk(root):
        folders[:] = [name for name in folders if name not in ("build", "node_modules") and name[0] != "."]
        yield from (Path(folder, name) for name in files if name.endswith(".md"))


def prose(page):
    return re.sub(r"(?ms)^ *```.*?^ *```$", "", page.read_text("utf-8"))


def anchors(page):
    """As GitHub names them: a repeated heading gets a number."""
    names = [re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
             for title in re.findall(r"(?m)^#+ (.*)$", prose(page))]
    return {f"{name}-{names[:i].count(name)}" if name in names[:i] else name for i, name in enumerate(names)}


def links(page):
    """The text, the file and the anchor of each local link."""
    for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", prose(page))):
        path, _, anchor = link.partition("#")
        yield link, (page.parent / path).resolve() if path else page, anchor


def broken_links(root):
    known = {page: anchors(page) for page in pages(root)}
    return [f"{page.relative_to(root)}: {link}" for page in known for link, target, anchor in links(page)
            if not target.exists() or (anchor and anchor not in known.get(target, ()))]


def unlisted_pages(root):
    listed = {root / "README.md", root / INDEX, *(target for _, target, _ in links(root / INDEX))}
    return [str(page.relative_to(root)) for page in pages(root) if page not in listed]


class LinksTest(unittest.TestCase):
    def test_no_link_is_broken(self):
        self.assertEqual(broken_links(TOP), [])

    def test_the_index_lists_every_page(self):
        self.assertEqual(unlisted_pages(TOP), [], f"add them to {INDEX}")

    def test_faults_are_found(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (root / "docs").mkdir()
        (root / INDEX).write_text("[a](a.md#the-run-key) [b](gone.md) [c](a.md#comment) `[d](code.md)`\n")
        (root / "docs/a.md").write_text("# The `run` key\n```\n# comment\n```\n")
        (root / "docs/lost.md").touch()
        self.assertEqual(broken_links(root), [f"{INDEX}: gone.md", f"{INDEX}: a.md#comment"])
        self.assertEqual(unlisted_pages(root), ["docs/lost.md"])


if __name__ == "__main__":
    unittest.main()
