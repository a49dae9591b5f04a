"""Takes out of a release all that the documentation of one of its crates does not show.

    documented.py CRATE ALL.json > DOCUMENTED.json       ALL.json comes from merge.py

What is `#[doc(hidden)]` becomes private, and only the paths in that crate stay. A re-exported item keeps its members
and impls. A type without a documented path is private too, so no claim names it.
"""

import json
import sys
from pathlib import Path

from claims import Item, Release, fields, kind_of


def is_hidden(item: Item) -> bool:
    return item.get("is_hidden", False)


def drop_hidden_variants(release: Release, enum: Item) -> None:
    """With a hidden variant no documented `match` is complete, and with a hidden field no variant can be built."""
    content = enum["inner"]["enum"]
    shown = [it for it in content["variants"] if not is_hidden(release.items[it])]
    if shown != content["variants"]:
        content["variants"] = shown
        enum["attrs"].append("non_exhaustive")
    for variant in (release.items[it] for it in shown):
        if any(map(is_hidden, fields(release, variant["inner"]["variant"]["kind"]))):
            variant["attrs"].append("non_exhaustive")


def narrow(document: Item, crate: str) -> None:
    index = document["index"]
    root = index[str(document["root"])]["inner"]["module"]
    root["items"] = [it for it in root["items"] if index[str(it)]["name"] == crate]
    if not root["items"]:
        sys.exit(f"api: the release has no crate {crate}")
    for item in index.values():
        if is_hidden(item):
            item["visibility"] = "crate"

    release = Release(document)
    shown_impls = set()
    for item in (release.items[it] for it in release.names if it in release.items):
        kind, content = kind_of(item["inner"])
        if kind in ("struct", "enum", "union"):
            shown_impls.update(content["impls"])
        if kind == "enum":
            drop_hidden_variants(release, item)
        if kind == "trait":
            shown_impls.update(content["implementations"])
            content["items"] = [it for it in content["items"] if not is_hidden(release.items[it])]
    for key, item in list(index.items()):
        if "impl" in item["inner"] and (is_hidden(item) or item["id"] not in shown_impls):
            del index[key]


def main() -> None:
    crate, file = sys.argv[1:]
    document = json.loads(Path(file).read_text())
    # Otherwise a new form of the attribute would turn every hidden item into a promise.
    if not any(is_hidden(item) and "use" in item["inner"] for item in document["index"].values()):
        sys.exit("api: no re-export is hidden. Does merge.py know how this rustdoc writes #[doc(hidden)]?")
    narrow(document, crate)
    sys.stdout.write(json.dumps(document))


if __name__ == "__main__":
    main()
