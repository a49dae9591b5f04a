"""Generated chains for string types, name comparison, and name constraints."""

from collections.abc import Iterator

from certificates import UNKNOWN, admin, middle
from pki import (
    BMP,
    IA5,
    NO_AUTHORITY,
    NUMERIC,
    PRINTABLE,
    ROOT,
    T61,
    UNIVERSAL,
    UTF8,
    alternative,
    attribute,
    authority,
    der,
    directory,
    dns,
    email,
    excludes,
    extension,
    ip,
    issue,
    name,
    named,
    oid,
    permits,
    sequence,
    uri,
)
from table import Chain

STRING_TYPES = {
    "UTF8String": UTF8,
    "PrintableString": PRINTABLE,
    "T61String": T61,
    "IA5String": IA5,
    "BMPString": BMP,
    "UniversalString": UNIVERSAL,
    "NumericString": NUMERIC,
    "VisibleString": 0x1A,
    "GeneralString": 0x1B,
}
SHOP = dns("shop.example")
NETWORK = ip("192.0.2.0", "255.255.255.0")
OTHER_NAME = der(0xA0, oid(UNKNOWN), der(0xA0, der(UTF8, b"ann")))
HOSTS = middle(permits(SHOP))


def string_types() -> Iterator[Chain]:
    mails = middle(permits(email("shop.example")))
    for label, tag in STRING_TYPES.items():
        yield Chain(f"{label} CN", issue(name(attribute("CN", "admin", tag)), ROOT))
        for host in ["admin", "shop.example"]:
            yield Chain(f"{label} CN {host}, constrained", issue(name(attribute("CN", host, tag)), HOSTS))
        yield Chain(f"{label} e-mail outside", issue(name(attribute("EMAIL", "a@bank.example", tag)), mails))
        yield Chain(f"{label} issuer", issue("admin", ROOT, issuer_name=name(attribute("CN", "root", tag))))
    yield Chain("CN after a byte order mark", issue(name(attribute("CN", "\ufeffadmin", UNIVERSAL)), HOSTS))
    yield Chain("NumericString e-mail, hosts constrained", issue(name(attribute("EMAIL", "1", NUMERIC)), HOSTS))


def common_names() -> Iterator[Chain]:
    forbidden, permitted = attribute("CN", "admin"), attribute("CN", "shop.example")
    yield Chain("forbidden CN first in its RDN", issue(name(forbidden + permitted), HOSTS))
    yield Chain("forbidden CN second in its RDN", issue(name(permitted + attribute("CN", "a.bank.example")), HOSTS))
    yield Chain("forbidden CN in the first RDN", issue(name(forbidden, permitted), HOSTS))
    yield Chain("forbidden CN in the last RDN", issue(name(permitted, forbidden), HOSTS))

    addresses = middle(permits(NETWORK))
    texts = ["10.1", "192.0.519", "010.0.0.1", "7", "1.2.3.256", "::ffff:192.0.2.7", "::1%1", "00001::", "a:b:c:d:e:f"]
    for text in texts:
        yield Chain(f"CN {text}, addresses constrained", issue(text, addresses))
        yield Chain(f"CN {text}, hosts constrained", issue(text, HOSTS))


def comparisons() -> Iterator[Chain]:
    texts = {
        "NFD": ("café", "cafe\u0301"),
        "full-width letters": ("shop", "\uff53\uff48\uff4f\uff50"),
        "trailing tab": ("shop", "shop\t"),
        "leading NUL": ("shop", "\0shop"),
        "inner tab": ("a b", "a\tb"),
        "two spaces": ("a b", "a  b"),
        "no-break space": ("a b", "a\u00a0b"),
        "trailing no-break space": ("a", "a\u00a0"),
        "sharp s": ("strasse", "straße"),
        "capital sharp s": ("ß", "\u1e9e"),
        "dotless i": ("i", "\u0131"),
        "mathematical capital": ("a", "\U0001d400"),
        "soft hyphen": ("shop", "sh\u00adop"),
        "full-width comma": ("a,b", "a\uff0cb"),
        "space before #": ("#a", " #a"),
    }
    pairs = {label: (attribute("O", one), attribute("O", other)) for label, (one, other) in texts.items()}
    pairs["case of a serial number"] = (attribute("SERIAL", "a"), attribute("SERIAL", "A"))
    pairs["type of a serial number"] = (attribute("SERIAL", "a"), attribute("SERIAL", "a", PRINTABLE))
    pairs["repeated attribute"] = (attribute("O", "a"), attribute("O", "a") * 2)
    for label, (one, other) in pairs.items():
        yield Chain(f"{label}, excluded", issue(name(other), middle(excludes(directory(name(one))))))
        yield Chain(f"{label}, permitted", issue(name(other), middle(permits(directory(name(one))))))
        yield Chain(f"{label}, issuer", issue("admin", issue(name(one), ROOT, authority()), issuer_name=name(other)))


def alternative_names() -> Iterator[Chain]:
    uris = [
        "", "a/b", "1a:b", "a:", "urn:a", "a:/b", "a://", "a:///b", "a://b c", "a://b/%zz", "a://b/%20", "a://b_c/",
        "a://[::1]:1/", "a://[b]/", "a://b/[", "a://b?[", "a://b#c#d", "a://b/ä", "a://b:c/",
    ]  # fmt: skip
    forms = {f"URI {text!a}": uri(text) for text in uris}
    forms |= {f"e-mail {text!a}": email(text) for text in ["", "a", "a@", "a@."]}
    forms |= {f"address of {size} bytes": der(0x87, bytes(size)) for size in [0, 5, 8]}
    forms |= {
        "empty host": dns(""),
        "host with 0xE4": der(0x82, b"\xe4"),
        "constructed host": der(0xA2, der(IA5, b"a")),
        "otherName": OTHER_NAME,
        "otherName without a value": der(0xA0, oid(UNKNOWN)),
        "directoryName": directory(named("a")),
        "malformed directoryName": directory(sequence(oid(UNKNOWN))),
        "empty ediPartyName": der(0xA5),
        "truncated registeredID": der(0x88, b"\x81"),
        "unknown form": der(0x89, b"a"),
    }
    for label, form in forms.items():
        yield Chain(f"critical {label}", admin(ROOT, extension("2.5.29.17", sequence(form), True)))
        # Java ignores a malformed extension that is not critical, and then takes the CN for a host.
        yield Chain(f"permitted host and {label}", admin(HOSTS, alternative(SHOP, form)))
    yield Chain("malformed URI that is not critical", admin(ROOT, alternative(uri("a b"))))


def subtrees() -> Iterator[Chain]:
    for label, (base, form) in {
        "0xE4 in the host": (SHOP, der(0x82, b"\xe4.shop.example")),
        "0xE4 in the subtree": (der(0x82, b"\xe4.example"), SHOP),
        "subtree with a leading dot": (dns(".example"), SHOP),
        "host with a trailing dot": (SHOP, dns("shop.example.")),
        "empty host subtree": (dns(""), SHOP),
        "0xE4 in the e-mail": (email("shop.example"), der(0x81, b"\xe4@shop.example")),
        "e-mail without @": (email("shop.example"), email("shop.example")),
        "empty e-mail subtree": (email(""), SHOP),
        "URI with user and port": (uri(".example"), uri("a://b@shop.example:1/")),
        "URI with an underscore": (uri(".example"), uri("a://b_c.example/")),
        "URI with two users": (uri(".example"), uri("a://b@c@shop.example/")),
        "URI with a wrong port": (uri(".example"), uri("a://shop.example:b/")),
        "opaque URI": (uri(".example"), uri("a:b://shop.example/")),
        "URI subtree with a scheme": (uri("a://shop.example"), SHOP),
        "network with host bits": (ip("192.0.2.1", "255.255.255.0"), ip("192.0.2.7")),
        "network without a mask": (ip("192.0.2.7"), ip("192.0.2.7")),
        "network as a name": (NETWORK, NETWORK),
        "network of 6 bytes": (der(0x87, bytes(6)), SHOP),
        "otherName subtree": (OTHER_NAME, OTHER_NAME),
        "unused otherName subtree": (OTHER_NAME, SHOP),
    }.items():
        yield Chain(f"{label}, permitted", admin(middle(permits(base)), alternative(form)))
        yield Chain(f"{label}, excluded", admin(middle(excludes(base)), alternative(form)))


def nested_constraints() -> Iterator[Chain]:
    first, second, bank = dns("a.shop.example"), dns("b.shop.example"), dns("bank.example")
    for label, (upper, lower) in {
        "equal": ([first, second], [second, first]),
        "wider": ([first, second], [SHOP]),
        "two narrower": ([SHOP], [first, second]),
        "one of two kept": ([SHOP, bank], [SHOP]),
        "first of two narrowed": ([SHOP, bank], [second]),
        "second of two narrowed": ([bank, SHOP], [second]),
        "another form": ([NETWORK], [first, second]),
        "disjoint in an unused form": ([email("a")], [email("b")]),
        "otherName": ([OTHER_NAME], [OTHER_NAME]),
    }.items():
        issuer = middle(permits(*lower), by=middle(permits(*upper)), called="lower CA")
        yield Chain(f"nested, {label}, first host", admin(issuer, alternative(first)))
        yield Chain(f"nested, {label}, second host", admin(issuer, alternative(second)))
    yield Chain("nested, disjoint in the leaf", admin(HOSTS, NO_AUTHORITY, alternative(SHOP), permits(bank)))


def generate() -> list[Chain]:
    return [*string_types(), *common_names(), *comparisons(), *alternative_names(), *subtrees(), *nested_constraints()]
