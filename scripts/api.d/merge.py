"""Joins the rustdoc JSON of several crates to that of one crate, which has a module for each of them.

    merge.py CRATE.json.. > ALL.json

A re-export from another of these crates then leads to the item itself, and nothing is `#[doc(hidden)]`. So an item may
move to another crate or be hidden without looking like a break. What was hidden has the key `is_hidden`.
"""

import gc
import json
import sys
from pathlib import Path
from typing import Any

ROOT = "crates"
HIDDEN = {"other": "#[doc(hidden)]"}
# The keys of rustdoc's format whose numbers are ids of items.
ID_KEYS = {"id", "items", "impls", "implementations", "fields", "variants", "tuple"}


class Merger:
    """Gives the items of all crates new ids: the same id to the same item, whichever crate mentions it."""

    def __init__(self) -> None:
        self.ids: dict[tuple[Any, ...], int] = {(ROOT,): 0}

    def new_id(self, crate: dict[str, Any], old: int) -> int:
        summary = crate["paths"].get(str(old))
        key = (summary["kind"], *summary["path"]) if summary else (name_of(crate), old)
        return self.ids.setdefault(key, len(self.ids))

    def renumbered(self, crate: dict[str, Any], value: Any, key: str = "") -> Any:
        if isinstance(value, dict):
            return {name: self.renumbered(crate, part, name) for name, part in value.items()}
        if isinstance(value, list):
            return [self.renumbered(crate, part, key) for part in value]
        return self.new_id(crate, value) if key in ID_KEYS and isinstance(value, int) else value


def name_of(crate: dict[str, Any]) -> str:
    return crate["index"][str(crate["root"])]["name"]


def own_items(crate: dict[str, Any]) -> list[dict[str, Any]]:
    """The items that a crate defines. Blanket impls follow from the others, and would be most of the file."""
    blanket = {item["id"] for item in crate["index"].values() if item["inner"].get("impl", {}).get("blanket_impl")}
    items = [item for item in crate["index"].values() if item["crate_id"] == 0 and item["id"] not in blanket]
    for item in items:
        if HIDDEN in item["attrs"]:
            item["is_hidden"] = True
        item.update(docs=None, links={}, attrs=[it for it in item["attrs"] if it != HIDDEN])
        (inner,) = item["inner"].values()
        for key in ("impls", "implementations"):
            if isinstance(inner, dict) and key in inner:
                inner[key] = [it for it in inner[key] if it not in blanket]
    return items


def merge(crates: list[dict[str, Any]]) -> dict[str, Any]:
    merger = Merger()
    index = {}
    paths = {0: {"crate_id": 0, "path": [ROOT], "kind": "module"}}
    libraries: dict[str, tuple[int, Any]] = {}
    for crate in crates:
        for item in own_items(crate):
            item = merger.renumbered(crate, item)
            index[item["id"]] = item
    for crate in crates:
        for old, summary in crate["paths"].items():
            new = merger.new_id(crate, int(old))
            if new in index:
                paths[new] = summary | {"crate_id": 0, "path": [ROOT, *summary["path"]]}
            elif library := crate["external_crates"].get(str(summary["crate_id"])):
                number, _ = libraries.setdefault(library["name"], (len(libraries) + 1, library))
                paths[new] = summary | {"crate_id": number}
    modules = [merger.new_id(crate, crate["root"]) for crate in crates]
    for module in modules:
        index[module]["inner"]["module"]["is_crate"] = False
    root = {"module": {"is_crate": True, "items": modules, "is_stripped": False}}
    index[0] = index[modules[0]] | {"id": 0, "name": ROOT, "attrs": [], "is_hidden": False, "inner": root}
    return crates[0] | {"root": 0, "index": index, "paths": paths, "external_crates": dict(libraries.values())}


def main() -> None:
    # The search for cycles finds none here, and would take most of the time.
    gc.disable()
    crates = [json.loads(Path(file).read_text()) for file in sys.argv[1:]]
    sys.stdout.write(json.dumps(merge(crates)))


if __name__ == "__main__":
    main()
