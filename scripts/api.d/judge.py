"""Compiles the claims of releases against the tree, and compares those that fail with the list of known breaks.

    cargo check --message-format=json | judge.py BREAKS RELEASE.claims..

Exits with 1 if a claim fails that is not listed, or if one is listed that holds.
"""

import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

PRELUDE = "const fn any<T>() -> T { loop {} }"


def libraries(messages: list[dict[str, Any]]) -> list[str]:
    """The arguments of rustc that let a program use every library that cargo has checked."""
    found = {}
    for message in messages:
        if message["reason"] == "compiler-artifact" and message["filenames"][0].endswith(".rmeta"):
            name = message["target"]["name"]
            # A crate of this project wins over a library of the same name.
            if name not in found or message["package_id"].startswith("path+"):
                found[name] = Path(message["filenames"][0])
    folders = {f"-Ldependency={file.parent}" for file in found.values()}
    return [*folders, *(f"--extern={name}={file}" for name, file in found.items())]


def line_of(span: dict[str, Any]) -> int:
    return line_of(span["expansion"]["span"]) if span["expansion"] else span["line_start"]


def errors(claims: list[str], arguments: list[str]) -> dict[str, str]:
    """The claims at which one run of the compiler finds an error, each with its message."""
    program = "".join(f"mod claim{number} {{ {claim} }}\n" for number, claim in enumerate(claims)) + PRELUDE
    with tempfile.TemporaryDirectory() as folder:
        options = ["--edition=2024", "--crate-type=lib", "--emit=metadata", "--error-format=json", "--cap-lints=allow"]
        command = ["rustc", "-", *options, "--out-dir", folder, *arguments]
        result = subprocess.run(command, input=program, capture_output=True, text=True, check=False)
    found: dict[str, str] = {}
    for error in (json.loads(line) for line in result.stderr.splitlines() if line.startswith("{")):
        for span in error["spans"]:
            if error["level"] == "error" and span["is_primary"]:
                found.setdefault(claims[line_of(span) - 1], error["message"])
    if result.returncode != 0 and not found:
        sys.exit(f"api: rustc failed, but at no claim:\n{result.stderr}")
    return found


def failures(claims: list[str], arguments: list[str]) -> dict[str, str]:
    """The claims that do not compile. One error can hide another, so the rest is compiled until it has none."""
    failed: dict[str, str] = {}
    while found := errors([claim for claim in claims if claim not in failed], arguments):
        failed |= found
    return failed


def main() -> None:
    breaks, *files = map(Path, sys.argv[1:])
    arguments = libraries([json.loads(line) for line in sys.stdin])
    claims = [(file.stem, *line.split("\t")) for file in files for line in file.read_text().splitlines()]
    codes = sorted({code for _, _, code in claims})
    failed = failures([code for code in codes if code.startswith("use ")], arguments)
    # A path that is gone is one break, however many claims mention it.
    gone = {code.removeprefix("use ").removesuffix(";") for code in failed}
    rest = [
        code for code in codes if not code.startswith("use ") and gone.isdisjoint(re.findall(r"\w+(?:::\w+)+", code))
    ]
    failed |= failures(rest, arguments)

    broken = {f"{release} {name}": failed[code] for release, name, code in claims if code in failed}
    listed = {line for line in breaks.read_text().splitlines() if line and not line.startswith("#")}
    for name in sorted(broken.keys() - listed):
        print(f"broken: {name}\n    {broken[name]}")
    for name in sorted(listed - broken.keys()):
        print(f"not broken, but listed in {breaks}: {name}")
    print(f"{len(claims)} claims of {len(files)} releases, {len(broken)} broken, {len(listed)} listed as known")
    sys.exit(broken.keys() != listed)


if __name__ == "__main__":
    main()
