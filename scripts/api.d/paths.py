"""Prints a Rust file that imports every promised path of a release.

paths.py RELEASE.claims > paths.rs
"""

import sys
import textwrap
from pathlib import Path


def main() -> None:
    file = Path(sys.argv[1])
    modules: dict[str, list[str]] = {}
    for line in file.read_text().splitlines():
        if line.startswith("use "):
            module, _, name = line.partition("\t")[0].removeprefix("use ").rpartition("::")
            modules.setdefault(module, []).append(name)
    kind = "documented" if modules[""] == ["wavetank"] else "public"
    print(f"//! Every {kind} path of the release {file.stem}. Written by `scripts/api --paths {file.stem}`.\n")
    print('#[expect(unused_imports, reason = "that they can be imported is the test")]\n#[rustfmt::skip]\nfn paths() {')
    for module, names in sorted(modules.items()):
        if module:
            # A block for each module, because two modules may have items of the same name.
            block = f"{{ use ::{module}::{{{', '.join(names)}}}; }}"
            print(textwrap.fill(block, 120, initial_indent=" " * 4, subsequent_indent=" " * 8, break_long_words=False))
    print("}")


if __name__ == "__main__":
    main()
