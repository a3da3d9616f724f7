"""Reads the commands of a page of the manual."""

import re
from pathlib import Path

from harness import TOP

HEADING_OR_BLOCK = re.compile(r"^## (?:\d+\. )?([^\n]+)$|^```(\w+)\n(.*?)^```$", re.M | re.S)


def read_sections(page):
    """Maps each heading, without its number, to the (language, text) of the code blocks under it."""
    sections, heading = {}, ""
    for title, language, text in HEADING_OR_BLOCK.findall(Path(TOP, page).read_text()):
        if title:
            heading = title
        else:
            sections.setdefault(heading, []).append((language, text))
    return sections
