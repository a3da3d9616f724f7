"""The copyright file and the changelog that Debian Policy requires (12.5 and 12.7)."""

import email.utils
import re

from commands import TOP

COPYRIGHT = """\
clusterctl

Copyright (C) {year} the authors of clusterctl

The project has not chosen a licence for its own code yet.

The program includes these libraries. The directory licenses, beside this
file, has the copyright notice and the licence of each.

{libraries}

Its dashboard includes these npm packages. A master serves their notices and
licences at /licenses.txt.

{dashboard}

On Debian, /usr/share/common-licenses has the full texts of Apache-2.0,
CC0-1.0, GPL-2, GPL-3, LGPL-2.1 and LGPL-3.
"""

CHANGELOG = """\
clusterctl ({version}) stable; urgency=medium

  * Version {version}. CHANGELOG.md, beside this file, lists the changes.

 -- {maintainer}  {date}
"""


def third_party_rows(columns: int) -> list[list[str]]:
    """The body of the table in the third-party list that has this many columns."""
    lines = re.findall(r"(?m)^\| (.*) \|$", (TOP / "docs/reference/third-party.md").read_text("utf-8"))
    return [row for line in lines if len(row := line.replace("`", "").split(" | ")) == columns][1:]


def linked_packages() -> list[str]:
    """The Debian packages of the libraries."""
    return [package for *_, package in third_party_rows(4)]


def copyright_text(timestamp: int) -> str:
    return COPYRIGHT.format(
        year=email.utils.formatdate(timestamp).split()[3],
        libraries="\n".join(f"  {name} (licenses/{package})\n    {licence}"
                            for name, _, licence, package in third_party_rows(4)),
        dashboard="\n".join(f"  {name}\n    {licence}" for name, _, licence in third_party_rows(3)))


def changelog_text(version: str, maintainer: str, timestamp: int) -> str:
    date = email.utils.formatdate(timestamp).replace("-0000", "+0000")
    return CHANGELOG.format(version=version, maintainer=maintainer, date=date)
