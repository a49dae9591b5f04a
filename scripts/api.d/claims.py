"""Says in Rust what a program could do with a release: one claim for each path, field, variant, function and impl.

    claims.py ALL.json > CLAIMS       ALL.json comes from merge.py or documented.py

A line has the name of a claim, a tab, and items that compile as long as the claim holds:

    use P               the path can be imported
    field P.f           the field has its type
    literal P           the struct has no other fields, so it can be built and taken apart without `..`
    variant P::V        the variant can be built from the same values
    match P             the enum has no other variants
    call P              the function takes the same arguments and returns the same type
    const P, type P     the constant, static or type alias has its type
    impl T for P        the type implements the trait
    implement T         a program's own type can implement the trait as before
    dyn T               the trait can be used as `dyn T`
"""

import json
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

Item = dict[str, Any]
Claims = Iterator[tuple[str, str]]

NO_GENERICS: Item = {"params": [], "where_predicates": []}
# Traits that the compiler implements, and that stable Rust cannot name.
UNSTABLE_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"}
# Rustdoc knows where a library defines an item, but not where it exports it. Most do so at their root, and the standard
# library in its first module. These are the others, by the module that defines them.
EXPORTED_IN = {
    "core::sync::atomic": "std::sync::atomic",
    "alloc::collections::vec_deque::into_iter": "std::collections::vec_deque",
    "core::net": "std::net",
    "serde_core": "serde",
    "serde_core::de": "serde::de",
    "clap_builder::builder": "clap::builder",
    "tokio::sync": "tokio::sync",
    "tokio::sync::mpsc": "tokio::sync::mpsc",
    "tokio::sync::oneshot": "tokio::sync::oneshot",
    "tokio::sync::watch": "tokio::sync::watch",
}


class Private(Exception):
    """A signature mentions an item that has no public path."""


def kind_of(value: Item) -> tuple[str, Any]:
    """The variant of one of rustdoc's enums, and its content."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def angled(parts: list[str]) -> str:
    return f"<{', '.join(parts)}>" if parts else ""


class Release:
    """The items of a release, and the paths by which a program reaches them."""

    def __init__(self, document: Item) -> None:
        self.items = {int(key): item for key, item in document["index"].items()}
        self.definitions = {int(key): summary["path"] for key, summary in document["paths"].items()}
        self.paths = sorted(self.below([document["root"]], []), key=lambda it: (it[0].count(":"), it[0]))
        # The shortest path of each item.
        self.names = {item: path for path, item in reversed(self.paths)}

    def exports(self, parent: int) -> list[tuple[str, int]]:
        """The public names in a module or an enum. Its own shadow those that it imports with `*`."""
        inner = kind_of(self.items[parent]["inner"])[1]
        own = []
        imported = []
        for item in (self.items[it] for it in inner.get("items", inner.get("variants"))):
            kind, content = kind_of(item["inner"])
            if kind == "impl" or (item["visibility"] != "public" and kind != "variant"):
                continue
            if kind != "use":
                own.append((item["name"], item["id"]))
            elif content["is_glob"]:
                imported += self.exports(content["id"])
            else:
                own.append((content["name"], content["id"]))
        taken = {(name, self.is_function(item)) for name, item in own}
        return own + [(name, item) for name, item in imported if (name, self.is_function(item)) not in taken]

    def is_function(self, item: int) -> bool:
        """A function may have the name of a module beside it."""
        return item in self.items and "function" in self.items[item]["inner"]

    def below(self, modules: list[int], path: list[str]) -> Iterator[tuple[str, int]]:
        for name, item in set(self.exports(modules[-1])):
            yield "::".join([*path, name]), item
            if item in self.items and "module" in self.items[item]["inner"] and item not in modules:
                yield from self.below([*modules, item], [*path, name])

    def name(self, item: int) -> str:
        if item in self.names:
            return self.names[item]
        if item in self.items:
            raise Private
        *modules, name = self.definitions[item]
        for length in range(len(modules), 0, -1):
            if exported := EXPORTED_IN.get("::".join(modules[:length])):
                return f"{exported}::{name}"
        return f"std::{modules[1]}::{name}" if modules[0] in ("std", "core", "alloc") else f"{modules[0]}::{name}"


@dataclass
class Syntax:
    """Writes rustdoc's types and generics as Rust, with `own` for `Self` and `elided` for a lifetime without a name."""

    release: Release
    own: str = "Self"
    elided: str = "'_"
    infers: bool = False

    def lifetime(self, name: str | None) -> str:
        return self.elided if name in (None, "'_") else str(name)

    def inferred(self, value: Item) -> str:
        """A type for a `let`, with `_` for each part that cannot be named there."""
        return replace(self, infers=True).type(value)

    def type(self, value: Item) -> str:
        try:
            return self.spelled(value)
        except Private:
            if self.infers:
                return "_"
            raise

    def spelled(self, value: Item) -> str:
        match kind_of(value):
            case "generic", "Self":
                return self.own
            case "primitive", "never":
                return "!"
            case "generic" | "primitive", name:
                return name
            case "resolved_path", path:
                return self.path(path)
            case "tuple", parts:
                return "(" + "".join(f"{self.type(part)}," for part in parts) + ")"
            case "slice", element:
                return f"[{self.type(element)}]"
            case "array", array:
                return f"[{self.type(array['type'])}; {array['len']}]"
            case "borrowed_ref", to:
                mutable = "mut " if to["is_mutable"] else ""
                return f"&{self.lifetime(to['lifetime'])} {mutable}({self.type(to['type'])})"
            case "raw_pointer", to:
                return f"*{'mut' if to['is_mutable'] else 'const'} ({self.type(to['type'])})"
            case "impl_trait", bounds:
                return "_" if self.infers else f"impl {self.bounds(bounds)}"
            case "dyn_trait", traits:
                lifetime = [self.lifetime(traits["lifetime"])] if traits["lifetime"] else []
                return "dyn " + " + ".join([*map(self.trait, traits["traits"]), *lifetime])
            case "function_pointer", function:
                inputs = [type for _, type in function["sig"]["inputs"]]
                return f"{self.binder(function)}fn{self.parenthesized(inputs, function['sig']['output'])}"
            case "qualified_path", path:
                owner = self.type(path["self_type"])
                owner = f"<{owner} as {self.path(path['trait'])}>" if path["trait"] else owner
                return f"{owner}::{path['name']}{self.arguments(path['args'])}"
        raise ValueError(f"a kind of type that claims.py does not know: {value}")

    def path(self, path: Item) -> str:
        return self.release.name(path["id"]) + self.arguments(path["args"])

    def arguments(self, arguments: Item | None) -> str:
        if not arguments:
            return ""
        kind, content = kind_of(arguments)
        if kind == "parenthesized":
            return self.parenthesized(content["inputs"], content["output"])
        return angled([*map(self.argument, content["args"]), *map(self.constraint, content["constraints"])])

    def argument(self, argument: Item) -> str:
        kind, content = kind_of(argument)
        return (
            self.lifetime(content) if kind == "lifetime" else self.type(content) if kind == "type" else content["expr"]
        )

    def constraint(self, constraint: Item) -> str:
        kind, content = kind_of(constraint["binding"])
        return constraint["name"] + (
            f" = {self.argument(content)}" if kind == "equality" else f": {self.bounds(content)}"
        )

    def parenthesized(self, inputs: list[Item], output: Item | None) -> str:
        inner = replace(self, elided="'_")
        return f"({', '.join(map(inner.type, inputs))})" + (f" -> ({inner.type(output)})" if output else "")

    def binder(self, owner: Item) -> str:
        names = [parameter["name"] for parameter in owner["generic_params"]]
        return f"for{angled(names)} " if names else ""

    def trait(self, bound: Item) -> str:
        return self.binder(bound) + ("?" if bound.get("modifier") == "maybe" else "") + self.path(bound["trait"])

    def bounds(self, bounds: list[Item]) -> str:
        parts = []
        for kind, content in map(kind_of, bounds):
            if kind == "use":
                parts.append("use<" + ", ".join(self.lifetime(kind_of(it)[1]) for it in content) + ">")
            else:
                parts.append(self.lifetime(content) if kind == "outlives" else self.trait(content))
        return " + ".join(parts)

    def generics(self, scopes: list[Item], more: tuple[str, ...] = ()) -> tuple[str, str]:
        """The parameters of these scopes and `more` as `<..>`, and their `where` clause."""
        declared = list(more)
        clauses = []
        for scope in scopes:
            for name, kind, content in parameters(scope):
                if kind == "const":
                    declared.append(f"const {name}: {self.type(content['type'])}")
                else:
                    bounds = " + ".join(content["outlives"]) if kind == "lifetime" else self.bounds(content["bounds"])
                    declared.append(f"{name}: {bounds}" if bounds else name)
            for kind, content in map(kind_of, scope["where_predicates"]):
                if kind == "lifetime_predicate":
                    clauses.append(f"{content['lifetime']}: {' + '.join(content['outlives'])},")
                else:
                    clauses.append(
                        f"{self.binder(content)}{self.type(content['type'])}: {self.bounds(content['bounds'])},"
                    )
        return angled(sorted(declared, key=lambda it: it[0] != "'")), " ".join(["where", *clauses])


def parameters(generics: Item) -> list[tuple[str, str, Any]]:
    """Name, kind and content of the generic parameters that were written out: `impl Trait` makes others."""
    found = [(parameter["name"], *kind_of(parameter["kind"])) for parameter in generics["params"]]
    return [(name, kind, content) for name, kind, content in found if not content.get("is_synthetic") and name != "'_"]


def applied(path: str, generics: Item) -> str:
    return path + angled([name for name, _, _ in parameters(generics)])


def turbofish(generics: Item) -> str:
    names = [name for name, kind, _ in parameters(generics) if kind != "lifetime"]
    return f"::{angled(names)}" if names else ""


def is_open(item: Item) -> bool:
    return "non_exhaustive" in item["attrs"]


def fields(release: Release, shape: Item) -> list[Item]:
    kind, content = kind_of(shape)
    return [release.items[it] for it in (content if kind == "tuple" else content["fields"] if content else [])]


def built(path: str, shape: Item, values: dict[str, str]) -> str:
    """An expression or a pattern for a struct or a variant."""
    kind, content = kind_of(shape)
    if kind == "tuple":
        return f"{path}({', '.join(values.values())})"
    return f"{path} {{ {', '.join(f'r#{name}: {value}' for name, value in values.items())} }}" if content else path


def of_struct(syntax: Syntax, path: str, item: Item) -> Claims:
    struct = item["inner"]["struct"]
    syntax = replace(syntax, own=applied(path, struct["generics"]))
    declared, where = syntax.generics([struct["generics"]])
    head = f"fn claim{declared}(it: &{syntax.own}) {where}"
    every = fields(syntax.release, struct["kind"])
    public = [field for field in every if field["visibility"] == "public"]
    for field in public:
        type = syntax.inferred(field["inner"]["struct_field"])
        name = field["name"] if field["name"].isdigit() else f"r#{field['name']}"
        yield f"field {path}.{field['name']}", f"{head} {{ let _: *const ({type}) = &raw const it.{name}; }}"
    if public == every and not is_open(item):
        pattern = built(path, struct["kind"], {field["name"]: "_" for field in every})
        yield f"literal {path}", f"{head} {{ let {pattern} = it; }}"


def of_enum(syntax: Syntax, path: str, item: Item) -> Claims:
    enum = item["inner"]["enum"]
    syntax = replace(syntax, own=applied(path, enum["generics"]))
    declared, where = syntax.generics([enum["generics"]])
    patterns = []
    for variant in (syntax.release.items[it] for it in enum["variants"]):
        name = f"{path}::{variant['name']}"
        shape = variant["inner"]["variant"]["kind"]
        parts = fields(syntax.release, shape)
        patterns.append(f"{name} {{ .. }}")
        if is_open(variant):
            bound = "".join(f"{part['name']}: _, " for part in parts if not part.get("is_hidden"))
            body = f"if let {name} {{ {bound}.. }} = it {{}}"
        else:
            body = (
                f"it = {built(name, shape, {it['name']: value(syntax, it['inner']['struct_field']) for it in parts})};"
            )
        yield f"variant {name}", f"fn claim{declared}(mut it: {syntax.own}) {where} {{ {body} }}"
    if not is_open(item):
        arms = "".join(f"{pattern} => (), " for pattern in patterns)
        yield f"match {path}", f"fn claim{declared}(it: {syntax.own}) {where} {{ match it {{ {arms}}} }}"


def value(syntax: Syntax, type: Item) -> str:
    try:
        return f"crate::any::<{syntax.type(type)}>()"
    except Private:
        return "crate::any()"


def call(syntax: Syntax, callee: str, function: Item, outer: Item, more: tuple[str, ...]) -> str:
    """A function with the released signature that calls the function of the tree."""
    inputs = function["sig"]["inputs"]
    # Lifetimes that a method's result leaves out are that of `&self`.
    borrows_self = bool(inputs) and inputs[0][0] == "self" and "borrowed_ref" in json.dumps(inputs[0])
    of_self = replace(syntax, elided="'this") if borrows_self else syntax
    declared, where = syntax.generics([outer, function["generics"]], (*more, "'this") if borrows_self else more)
    taken = []
    passed = []
    for number, (name, type) in enumerate(inputs):
        try:
            taken.append(f"p{number}: {(of_self if name == 'self' else syntax).type(type)}")
            passed.append(f"p{number}")
        except Private:
            # The compiler infers the type of an argument, unless any type with a private trait will do.
            if "impl_trait" in json.dumps(type):
                raise
            passed.append("crate::any()")
    header = function["header"]
    body = f"{callee}{turbofish(function['generics'])}({', '.join(passed)})" + (".await" if header["is_async"] else "")
    try:
        output = of_self.type(function["sig"]["output"] or {"tuple": []})
    except Private:
        output = "impl Sized"
        body = f"let it: {of_self.inferred(function['sig']['output'])} = {body}; it"
    words = "".join(f"{word} " for word in ("const", "async", "unsafe") if header[f"is_{word}"])
    return f"{words}fn claim{declared}({', '.join(taken)}) -> {output} {where} {{ {body} }}"


def of_member(syntax: Syntax, path: str, owner: str, item: Item, outer: Item, more: tuple[str, ...]) -> Claims:
    """The claim of a function or a constant of a type or a trait, which `owner` names in an expression."""
    kind, content = kind_of(item["inner"])
    if kind == "function":
        # A member that no program can call must not end the claims of those behind it.
        with suppress(Private):
            yield f"call {path}::{item['name']}", call(syntax, f"{owner}::r#{item['name']}", content, outer, more)
    elif kind == "assoc_const":
        declared, where = syntax.generics([outer], more)
        body = f"let _: {syntax.inferred(content['type'])} = {owner}::{item['name']};"
        yield f"const {path}::{item['name']}", f"fn claim{declared}() {where} {{ {body} }}"


def of_impl(syntax: Syntax, impl: Item) -> Claims:
    syntax = replace(syntax, own=replace(syntax, elided="'own").type(impl["for"]))
    members = [syntax.release.items[it] for it in impl["items"]]
    if not impl["trait"]:
        for member in members:
            if member["visibility"] == "public":
                path = syntax.own.partition("<")[0]
                yield from of_member(syntax, path, f"<{syntax.own}>", member, impl["generics"], ("'own",))
    elif not impl["is_negative"] and syntax.release.definitions[impl["trait"]["id"]][-1] not in UNSTABLE_TRAITS:
        syntax = replace(syntax, elided="'own")
        trait = syntax.path(impl["trait"])
        types = [(it["name"], it["inner"]["assoc_type"]) for it in members if "assoc_type" in it["inner"]]
        declared, where = syntax.generics([impl["generics"]], ("'own",))
        # The compiler proves the bounds of `need` where it is named.
        need = f"fn need{declared}() {where} {syntax.own}: {trait} {{}}"
        body = f"need{turbofish(impl['generics'])}();"
        for name, assigned in types:
            found = f"crate::any::<*const <{syntax.own} as {trait}>::{name}>()"
            body += f" let _: *const ({syntax.type(assigned['type'])}) = {found};"
        yield f"impl {trait} for {syntax.own}", f"{need} fn claim{declared}() {where} {{ {body} }}"


def implementation(syntax: Syntax, trait: str, item: Item) -> str:
    """A member of an impl for `Own<Other>`, where `Other` implements the same trait."""
    kind, content = kind_of(item["inner"])
    if kind == "assoc_type":
        return f"type {item['name']} = <Other as {trait}>::{item['name']};"
    if kind == "assoc_const":
        return f"const {item['name']}: {syntax.type(content['type'])} = <Other as {trait}>::{item['name']};"
    declared, where = syntax.generics([content["generics"]])
    inputs = [f"{'self' if name == 'self' else '_'}: {syntax.type(type)}" for name, type in content["sig"]["inputs"]]
    output = syntax.type(content["sig"]["output"] or {"tuple": []})
    body = "crate::any()"
    if output.startswith("impl std::future::Future"):
        body = "async { crate::any() }"
    elif output.startswith("impl std::iter::Iterator"):
        body = "std::iter::empty()"
    words = "".join(f"{word} " for word in ("async", "unsafe") if content["header"][f"is_{word}"])
    return f"{words}fn r#{item['name']}{declared}({', '.join(inputs)}) -> {output} {where} {{ {body} }}"


def is_required(item: Item) -> bool:
    content = kind_of(item["inner"])[1]
    return not content.get("has_body", content.get("value", content.get("type")))


def of_trait(syntax: Syntax, path: str, item: Item) -> Claims:
    content = item["inner"]["trait"]
    generics = content["generics"]
    trait = applied(path, generics)
    other = (f"Other: {trait}",)
    members = [syntax.release.items[it] for it in content["items"]]
    for member in members:
        yield from of_member(replace(syntax, own="Other"), path, f"<Other as {trait}>", member, generics, other)
    if content["is_dyn_compatible"]:
        types = [it["name"] for it in members if "assoc_type" in it["inner"]]
        names = [name for name, _, _ in parameters(generics)] + [f"{name} = Other::{name}" for name in types]
        declared, where = syntax.generics([generics], other)
        yield f"dyn {path}", f"fn claim{declared}(_: &dyn {path}{angled(names)}) {where} {{}}"
    declared, where = syntax.generics([generics], other)
    head = f"impl{declared} {trait} for Own<Other> {where} Own<Other>: {syntax.bounds(content['bounds'])}"
    # Once with the members that have no default, and once with all.
    impls = []
    for module, chosen in (("least", list(filter(is_required, members))), ("most", members)):
        body = " ".join(implementation(syntax, trait, member) for member in chosen)
        impls.append(f"mod {module} {{ struct Own<T>(T); {head} {{ {body} }} }}")
    yield f"implement {path}", " ".join(impls)


def of_item(syntax: Syntax, path: str, item: Item) -> Claims:
    match kind_of(item["inner"]):
        case "struct", _:
            yield from of_struct(syntax, path, item)
        case "enum", _:
            yield from of_enum(syntax, path, item)
        case "trait", _:
            yield from of_trait(syntax, path, item)
        case "function", function:
            yield f"call {path}", call(syntax, path, function, NO_GENERICS, ())
        case "constant" | "static", constant:
            yield f"const {path}", f"fn claim() {{ let _: *const ({syntax.type(constant['type'])}) = &{path}; }}"
        case "type_alias", alias:
            declared, where = syntax.generics([alias["generics"]])
            head = f"fn claim{declared}(it: *const {applied(path, alias['generics'])})"
            yield f"type {path}", f"{head} -> *const ({syntax.type(alias['type'])}) {where} {{ it }}"


def claims(release: Release) -> Claims:
    syntax = Syntax(release)
    for path, _ in release.paths:
        yield f"use {path}", f"use {path};"
    for item in release.items.values():
        try:
            if "impl" in item["inner"]:
                yield from of_impl(syntax, item["inner"]["impl"])
            elif item["id"] in release.names:
                yield from of_item(syntax, release.names[item["id"]], item)
        except Private:
            # No program can write this: an impl of a private type or trait, or an impl of a sealed trait.
            continue


def main() -> None:
    release = Release(json.loads(Path(sys.argv[1]).read_text()))
    sys.stdout.writelines(f"{name}\t{code}\n" for name, code in sorted(set(claims(release))))


if __name__ == "__main__":
    main()
