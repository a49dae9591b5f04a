"""Generated chains for malformed fields and extensions, and for the choice of a path."""

from collections.abc import Iterator

from certificates import PAST, UNKNOWN, admin, middle
from pki import (
    CLIENT,
    NULL,
    ROOT,
    VALIDITY,
    VERSION,
    alternative,
    authority,
    der,
    dns,
    extension,
    flags,
    integer,
    issue,
    name,
    oid,
    permits,
    reissue,
    sequence,
)
from table import Chain

TRUE = b"\x01\x01\xff"
POLICY, ANY_POLICY = oid(UNKNOWN), oid("2.5.29.32.0")
# The identifier of each extension, and a valid value.
EXTENSIONS = {
    "keyUsage": ("2.5.29.15", flags(0x84)),
    "subjectAltName": ("2.5.29.17", sequence(dns("admin"))),
    "basicConstraints": ("2.5.29.19", sequence(TRUE, integer(1))),
    "nameConstraints": ("2.5.29.30", sequence(der(0xA0, sequence(dns("admin"))))),
    "certificatePolicies": ("2.5.29.32", sequence(sequence(POLICY))),
    "policyMappings": ("2.5.29.33", sequence(sequence(POLICY, POLICY))),
    "policyConstraints": ("2.5.29.36", sequence(integer(1, 0x81))),
    "extendedKeyUsage": ("2.5.29.37", sequence(oid(CLIENT))),
    "inhibitAnyPolicy": ("2.5.29.54", integer(1)),
}
STRANGER = issue("stranger", None, authority())


def extensions() -> Iterator[Chain]:
    for kind, (identifier, valid) in EXTENSIONS.items():
        for label, value in {
            "valid": valid,
            "empty": der(valid[0]),
            "with trailing bytes": valid + NULL,
            "with a further element": der(valid[0], valid[2:], NULL),
            "of another class": der(valid[0] | 0x40, valid[2:]),
        }.items():
            critical = extension(identifier, value, True)
            issuer = issue("middle", ROOT, critical) if kind == "basicConstraints" else middle(critical)
            yield Chain(f"{kind} {label}", admin(ROOT, critical))
            yield Chain(f"{kind} {label}, in a CA", admin(issuer))
        yield Chain(f"{kind} malformed, unused", admin(), [issue("other", None, extension(identifier, NULL, True))])
    yield Chain("keyUsage malformed, not critical", admin(ROOT, extension("2.5.29.15", NULL)))
    yield Chain("subjectAltName empty, not critical", admin(ROOT, alternative()))
    yield Chain("pathlen of 32 bits", admin(issue("middle", ROOT, authority(2**31))))


def mappings() -> Iterator[Chain]:
    policies = extension("2.5.29.32", sequence(sequence(ANY_POLICY)))
    for label, pair in {"from": ANY_POLICY + POLICY, "to": POLICY + ANY_POLICY}.items():
        mapping = extension("2.5.29.33", sequence(sequence(pair)))
        yield Chain(f"mapping {label} anyPolicy", admin(middle(policies, mapping), policies))
        yield Chain(f"mapping {label} anyPolicy, in the leaf", admin(ROOT, policies, mapping))
        yield Chain(f"mapping {label} anyPolicy, without policies", admin(middle(mapping)))


def fields() -> Iterator[Chain]:
    for version in [1, 2, 4]:
        yield Chain(f"version {version} with extensions", reissue(admin(), {VERSION: der(0xA0, integer(version - 1))}))
    for end in ["20990101000000Z", "20990101000000", "20990101000000.5Z", "20990101000060Z", "2099010100Z"]:
        validity = sequence(der(0x17, b"200101000000Z"), der(0x18, end.encode()))
        yield Chain(f"valid until {end}", reissue(admin(), {VALIDITY: validity}))
    nameless = issue(name(), ROOT, authority(), extension("2.5.29.17", sequence(dns("a")), True))
    yield Chain("empty issuer", admin(nameless))
    yield Chain("issuer with one empty RDN, unused", admin(), [issue("other", ROOT, issuer_name=name(b""))])
    yield Chain("empty subject and subjectAltName", issue(name(), ROOT, extension("2.5.29.17", sequence(), True)))
    yield Chain("an extension twice, unused", admin(), [middle(authority())])


def paths() -> Iterator[Chain]:
    def names_key(key: bytes) -> bytes:
        return extension("2.5.29.35", sequence(der(0x80, key)))

    def names_serial(serial: int) -> bytes:
        return extension("2.5.29.35", sequence(integer(serial, 0x82)))

    former = issue("root", None, authority(), key=ROOT.key)
    key_id = extension("2.5.29.14", der(0x04, b"key"))
    upper = middle(key_id)
    expired = issue("middle", upper, authority(), key=upper.key, days=PAST)
    short_lived = issue("old root", None, days=(-1, 1))
    narrow = issue("narrow root", None, authority(0), permits(dns("shop.example")))
    for chain in [
        Chain("names and contains a former root", admin(ROOT, names_serial(former.serial)), [former]),
        Chain("names a former root, contains the root", admin(ROOT, names_serial(former.serial)), [ROOT]),
        Chain("followed by a namesake of the root", admin(), [issue("root", None, authority())]),
        Chain("expired link that could be skipped", admin(upper), [expired, upper]),
        Chain("names another key of its CA", admin(upper, names_key(b"other"))),
        Chain("names another serial of its CA", admin(upper, names_serial(0))),
        Chain("new key of a CA with pathlen 0", admin(middle(by=issue("middle", ROOT, authority(0))))),
        Chain("two new keys of a CA", admin(middle(by=middle(by=upper)))),
        Chain("has the name and key of its CA", issue("middle", upper, key=upper.key)),
        Chain("has the name and key of its root", issue("root", upper, key=ROOT.key)),
        Chain("outlives its version 1 root", admin(short_lived), trusted=short_lived),
        Chain("beyond the limits of its root", admin(middle(by=narrow)), trusted=narrow),
    ]:
        yield chain
        yield Chain(f"{chain.name}, out of order", chain.leaf, [STRANGER, *chain.certificates()[1:]], chain.trusted)


def generate() -> list[Chain]:
    return [*extensions(), *mappings(), *fields(), *paths()]
