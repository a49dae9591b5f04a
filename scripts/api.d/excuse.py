"""Takes the known breaks out of what a release promises, so that cargo-semver-checks reports only new ones.

excuse.py BREAKS RELEASE.json > BASELINE.json
"""

import json
import re
import sys
from pathlib import Path

from claims import Item, Release, fields, kind_of
from merge import HIDDEN


def members(release: Release, owner: Item) -> list[Item]:
    """The fields, variants, functions and constants of a type or a trait."""
    kind, content = kind_of(owner["inner"])
    impls = [release.items[it]["inner"]["impl"] for it in content.get("impls", [])]
    ids = content.get("variants", []) + content.get("items", [])
    ids += [it for impl in impls if not impl["trait"] for it in impl["items"]]
    return [release.items[it] for it in ids] + (fields(release, content["kind"]) if kind == "struct" else [])


def named(release: Release, path: str) -> list[Item]:
    found = [release.items[item] for name, item in release.paths if name == path]
    if found:
        return found
    owner, name = re.split(r"(?:::|\.)(?=\w+$)", path)
    return [member for it in named(release, owner) for member in members(release, it) if member["name"] == name]


def main() -> None:
    breaks, file = map(Path, sys.argv[1:])
    document = json.loads(file.read_text())
    release = Release(document)
    for line in breaks.read_text().splitlines():
        if line.startswith(f"{file.stem} "):
            _, kind, path = line.split(" ", 2)
            # An impl cannot be hidden, so only a change of its types can be listed: those are not compared.
            for item in named(release, path) if kind != "impl" else []:
                item["attrs"].append("non_exhaustive" if kind in ("literal", "match") else HIDDEN)
                # A new variant may also have changed the numbers of the others. The claims still guard each of them.
                for variant in item["inner"]["enum"]["variants"] if kind == "match" else []:
                    release.items[variant]["attrs"].append("non_exhaustive")
    sys.stdout.write(json.dumps(document))


if __name__ == "__main__":
    main()
