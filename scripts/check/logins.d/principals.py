"""The rows for the way from a subject to a user. A client is an admin if it gets the name that its row expects."""

from pki import (
    BMP,
    IA5,
    NO_AUTHORITY,
    NUMERIC,
    PRINTABLE,
    ROOT,
    T61,
    UNIVERSAL,
    attribute,
    issue,
    name,
    named,
)
from table import Listener, Node, shows, with_tls

# What is special, the subject, and its text in Java.
SUBJECTS = [
    (
        "order",
        name(attribute("DC", "example", IA5), attribute("O", "shop"), attribute("CN", "a")),
        "CN=a,O=shop,DC=example",
    ),
    ("signs", named('a,b+c=d"e<f>#\\'), r"CN=a\,b\+c\=d\"e\<f\>\#\\"),
    ("leading blank", named(" b c"), r"CN=\ b c"),
    ("e-mail", name(attribute("EMAIL", "a@b", IA5)), "1.2.840.113549.1.9.1=#1603614062"),
    ("serial number", name(attribute("SERIAL", "7", PRINTABLE)), "2.5.4.5=#130137"),
    ("two values in a part", name(attribute("CN", "d") + attribute("OU", "e")), "CN=d+OU=e"),
    ("UTF-8", named("jörg"), "CN=jörg"),
    ("Latin-1", name(attribute("CN", "rené", T61)), "CN=rené"),
    ("two bytes a letter", name(attribute("CN", "wide", BMP)), "CN=wide"),
    ("UniversalString", name(attribute("CN", "u", UNIVERSAL)), "CN=#1c0400000075"),
    ("NumericString", name(attribute("CN", "1", NUMERIC)), "CN=#120131"),
    ("IA5String outside of ASCII", name(attribute("CN", "ä", IA5)), "CN=Ã¤"),
    ("leading carriage return", named("\rg"), "CN=\\\rg"),
    ("a comma in the CN of another user", named("f,O=shop"), "CN=f,O=shop"),
    ("another case", named("ADMIN"), "CN=admin"),
    ("a blank behind it", named("admin "), "CN=admin"),
    ("a NUL behind it", named("admin\0x"), "CN=admin"),
    ("a carriage return behind it", named("admin\r"), "CN=admin"),
]

# The rules, and the CN of each client that tries them. The subject also has `O=shop`.
RULES = {
    r"RULE:^CN=([\w-.]+),.*$/$1/": ["admin", "a.b-c", "ädmin", "a b"],
    r"RULE:^CN=\w+,O=shop$/admin/": ["ann", "änn"],
    r"RULE:^CN=ops\d,O=shop$/admin/": ["ops7", "ops٧"],
    r"RULE:^CN=a\sb,O=shop$/admin/": ["a b", "a\u00a0b"],
    r"RULE:(?i)^CN=kim,O=shop$/admin/": ["KIM", "\u212aim"],
    r"RULE:^CN=\p{Alpha}+,O=shop$/admin/": ["ann", "änn"],
    r"RULE:^CN=a.b,O=shop$/admin/": ["a-b", "a\rb", "a\u2028b"],
    r"RULE:^CN=[[:alpha:]]+,O=shop$/admin/": ["alpha", "bob"],
    r"RULE:^CN=(?!root)(.*?),.*$/$1/": ["admin", "root"],
    r"RULE:^CN=(?<user>\Qadmin\E)(?<=n),.*+$/${user}/": ["admin", "ann"],
    r"RULE:^CN=(.*?),.*$/$1/L": ["ADMIN"],
    r"RULE:^CN=(.*?),.*$/$1/U,DEFAULT": ["admin"],
    r"RULE:CN=admin/admin/": ["admin"],
    r"RULE:CN=(.*?),.*?/$1/": ["admin"],
    r"RULE:.*/admin/": ["ann"],
    r"RULE:^CN=admin,.*$/$1/,DEFAULT": ["admin", "ann"],
    r"RULE:^CN=(admin),.*$/$1$/": ["admin"],
    r"RULE:^CN=(admin),.*$/$1$2/": ["admin"],
    "": ["admin"],
}


def with_rules(rules: str, users: list[str], stricter: str = "") -> Listener:
    rows = []
    for user in users:
        leaf = issue(name(attribute("O", "shop"), attribute("CN", user)), ROOT, NO_AUTHORITY)
        rows.append(shows(f"{rules or 'empty'} for {user!a}", leaf, stricter=stricter))
    return Listener("SSL", with_tls(ROOT) | {"ssl.principal.mapping.rules": rules}, rows)


def nodes() -> list[Node]:
    subjects = [shows(called, issue(subject, ROOT, NO_AUTHORITY)) for called, subject, _ in SUBJECTS]
    return [
        Node("subject", [Listener("SSL", with_tls(ROOT), subjects)], admins=[text for *_, text in SUBJECTS]),
        Node("mapping", [with_rules(rules, users) for rules, users in RULES.items()]),
        Node("wrong mapping", [with_rules("RULE:(a/b/,DEFAULT", ["ann"])]),
        Node("rare mapping", [with_rules(r"RULE:^CN=(\p{javaLowerCase}+),.*$/$1/", ["admin"], "is not supported")]),
    ]
