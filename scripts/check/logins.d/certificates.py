"""The rows for clients' certificates: dates, usages, chains, constraints and trust stores."""

import ssl
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519
from cryptography.hazmat.primitives.serialization import pkcs12
from pki import (
    ANY,
    CERT_SIGN,
    CLIENT,
    CODE,
    ENCIPHERMENT,
    IA5,
    NO_AUTHORITY,
    PRINTABLE,
    ROOT,
    SERVER,
    SIGNATURE,
    Certificate,
    alternative,
    attribute,
    authority,
    der,
    directory,
    dns,
    email,
    excludes,
    extension,
    integer,
    ip,
    issue,
    key_usage,
    name,
    netscape_type,
    oid,
    permits,
    purposes,
    rsa_key,
    sequence,
    uri,
)
from table import HERE, Listener, Node, Row, shows, with_tls

PAST, FUTURE = (-4, -2), (2, 4)
STORES = Path(__file__).resolve().parents[3] / "crates/base/tls/stores"
UNKNOWN = "1.3.6.1.4.1.99999.1"
TLS_12, TLS_13 = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3


def admin(by: Certificate | None = ROOT, *extensions: bytes) -> Certificate:
    return issue("admin", by, *(extensions or [NO_AUTHORITY]))


def middle(*extensions: bytes, by: Certificate = ROOT, called: str = "middle") -> Certificate:
    return issue(called, by, authority(), *extensions)


def below(count: int) -> Certificate:
    """A certificate with so many intermediate authorities."""
    issuer = ROOT
    for number in range(count):
        issuer = middle(by=issuer, called=f"middle {number}")
    return admin(issuer)


def own_certificates() -> list[Row]:
    policy = sequence(oid(UNKNOWN))
    policy_with_text = sequence(oid(UNKNOWN), sequence(sequence(oid("1.3.6.1.5.5.7.2.1"), der(IA5, b"text"))))
    return [
        shows("right", admin()),
        shows("of another user", issue("ann", ROOT, NO_AUTHORITY)),
        shows("absent", None),
        shows("expired", issue("admin", ROOT, NO_AUTHORITY, days=PAST)),
        shows("not yet valid", issue("admin", ROOT, NO_AUTHORITY, days=FUTURE)),
        shows("version 1", issue("admin", ROOT)),
        shows("version 1, expired", issue("admin", ROOT, days=PAST)),
        shows("signed by itself", admin(None)),
        shows("of another authority", admin(issue("other", None, authority()))),
        shows("of another authority with the same name", admin(issue("root", None, authority()))),
        shows("version 1, of another authority with the same name", issue("admin", issue("root", None, authority()))),
        shows("signed by itself, with the authority's name", issue("root", None, authority())),
        shows(
            "names its issuer in other case and encoding",
            issue("admin", ROOT, issuer_name=name(attribute("CN", "ROOT", PRINTABLE))),
        ),
        shows(
            "names another key of its issuer, who names none",
            admin(ROOT, extension("2.5.29.35", sequence(der(0x80, b"key")))),
        ),
        shows("is an authority itself", admin(ROOT, authority())),
        shows("for clients", admin(ROOT, purposes(CLIENT))),
        shows("for servers only", admin(ROOT, purposes(SERVER))),
        shows("for code only", admin(ROOT, purposes(CODE))),
        shows("for any purpose", admin(ROOT, purposes(ANY))),
        shows("key for signatures", admin(ROOT, key_usage(SIGNATURE))),
        shows("key for encipherment only", admin(ROOT, key_usage(ENCIPHERMENT))),
        shows("key for certificates only", admin(ROOT, authority(), key_usage(CERT_SIGN))),
        shows("nsCertType client", admin(ROOT, netscape_type(0x80))),
        shows("nsCertType server", admin(ROOT, netscape_type(0x40))),
        shows("unknown extension", admin(ROOT, extension(UNKNOWN, der(0x05)))),
        shows("unknown critical extension", admin(ROOT, extension(UNKNOWN, der(0x05), True))),
        shows("critical key identifier", admin(ROOT, extension("2.5.29.14", der(0x04, b"key"), True))),
        shows("an extension twice", admin(ROOT, extension(UNKNOWN, der(0x05)), extension(UNKNOWN, der(0x05)))),
        shows("critical policy", admin(ROOT, extension("2.5.29.32", sequence(policy), True))),
        shows("critical policy with a text", admin(ROOT, extension("2.5.29.32", sequence(policy_with_text), True))),
        shows("a host with an underscore", admin(ROOT, alternative(dns("kafka_1")))),
        shows("empty subject", issue(name(), ROOT, alternative(dns("localhost")))),
        shows("empty subject, critical host", issue(name(), ROOT, extension("2.5.29.17", sequence(dns("a")), True))),
    ]


def algorithms() -> list[Row]:
    of_rsa = issue("rsa", ROOT, authority(), key=rsa_key(2048))
    p521 = ec.generate_private_key(ec.SECP521R1())
    of_p521 = issue("p521", ROOT, authority(), key=p521)
    short = rsa_key(1024)
    return [
        shows("RSA", issue("admin", of_rsa, key=rsa_key(2048), digest="sha512")),
        shows("RSA of 1024 bits", issue("admin", ROOT, key=short), stricter="RSA key of 1024 bits"),
        shows(
            "authority with RSA of 1024 bits",
            admin(issue("short", ROOT, authority(), key=short)),
            stricter="RSA key of 1024 bits",
        ),
        shows("P-384", issue("admin", ROOT, key=ec.generate_private_key(ec.SECP384R1()))),
        shows("P-521", issue("admin", of_p521, key=ec.generate_private_key(ec.SECP521R1()), digest="sha512")),
        shows("authority with P-521 and SHA-256", admin(of_p521)),
        shows("Ed25519", issue("admin", ROOT, key=ed25519.Ed25519PrivateKey.generate())),
        shows(
            "authority with Ed448",
            admin(issue("ed448", ROOT, authority(), key=ed448.Ed448PrivateKey.generate())),
            stricter="kind of key",
        ),
        shows("P-256 with SHA-512", issue("admin", ROOT, digest="sha512")),
        shows("SHA-1", issue("admin", of_rsa, NO_AUTHORITY, digest="sha1")),
        shows("MD5", issue("admin", of_rsa, NO_AUTHORITY, digest="md5")),
    ]


def chains() -> list[Row]:
    upper = middle(called="upper")
    lower = middle(by=upper)
    last = issue("last", ROOT, authority(0))
    stranger = issue("other", None, authority())
    long = below(6)
    explicit = extension("2.5.29.36", sequence(integer(0, 0x80)), True)
    policy = extension("2.5.29.32", sequence(sequence(oid(UNKNOWN))))
    return [
        shows("by an intermediate", admin(upper)),
        shows("version 1, by an intermediate", issue("admin", upper)),
        shows("with its root", admin(upper), upper, ROOT),
        shows("without its intermediate", admin(lower), lower),
        shows("out of order", admin(lower), upper, lower),
        shows("with a certificate that it does not need", admin(upper), stranger, upper),
        shows("with its own root", admin(stranger), stranger),
        shows("of another authority, with a right chain behind it", admin(stranger), upper, ROOT),
        shows("by a namesake of the intermediate", admin(issue("upper", None, authority())), upper),
        shows("by a client", admin(issue("ann", ROOT, NO_AUTHORITY))),
        shows("by a client without basicConstraints", admin(issue("ann", ROOT, purposes(CLIENT)))),
        shows("by a client of version 1", admin(issue("ann", ROOT))),
        shows("by an expired intermediate", admin(issue("middle", ROOT, authority(), days=PAST))),
        shows("by an intermediate that is not yet valid", admin(issue("middle", ROOT, authority(), days=FUTURE))),
        shows("by an intermediate without keyCertSign", admin(middle(key_usage(SIGNATURE)))),
        shows("by an intermediate for servers", admin(middle(purposes(SERVER)))),
        shows(
            "by an intermediate with an unknown critical extension", admin(middle(extension(UNKNOWN, der(0x05), True)))
        ),
        shows("pathlen 0, kept", admin(last)),
        shows("pathlen 0, too long", admin(middle(by=last))),
        shows("pathlen 0, too long, version 1", issue("admin", middle(by=last))),
        shows("pathlen 1, too long", admin(middle(by=middle(by=issue("one", ROOT, authority(1)), called="two")))),
        shows("6 intermediates", long),
        shows("6 intermediates out of order", long, *reversed(long.chain()[1:])),
        shows("a chain of 8", below(7)),
        shows("a chain of 9", below(8)),
        shows("a chain of 11", below(10)),
        shows("explicit policy, absent", admin(middle(explicit))),
        shows("explicit policy, present", admin(middle(explicit, policy), policy), stricter="requireExplicitPolicy"),
    ]


def constraints() -> list[Row]:
    hosts = middle(permits(dns("shop.example")))
    shop = name(attribute("O", "shop"))
    subjects = middle(permits(directory(shop)))
    addresses = middle(permits(ip("192.0.2.0", "255.255.255.0")))
    mails = middle(permits(email("shop.example")))
    uris = middle(permits(uri(".shop.example")))
    with_distance = extension("2.5.29.30", sequence(der(0xA0, sequence(dns("shop.example"), integer(1, 0x81)))), True)
    foreign_mail = name(attribute("EMAIL", "a@bank.example", IA5), attribute("CN", "admin"))
    return [
        shows("permitted host", admin(hosts, alternative(dns("a.SHOP.example")))),
        shows("host outside", admin(hosts, alternative(dns("bank.example")))),
        shows("host that only ends alike", admin(hosts, alternative(dns("myshop.example")))),
        shows("second host outside", admin(hosts, alternative(dns("shop.example"), dns("bank.example")))),
        shows(
            "host outside, two levels down",
            admin(middle(alternative(dns("shop.example")), by=hosts, called="low"), alternative(dns("bank.example"))),
        ),
        shows("CN outside, without a host", admin(hosts)),
        shows("CN outside, version 1", issue("admin", hosts)),
        shows("CN that is no host", issue("the admin", hosts, NO_AUTHORITY)),
        shows("excluded host", admin(middle(excludes(dns("bank.example"))), alternative(dns("a.bank.example")))),
        shows("excluded CN", admin(middle(excludes(dns("admin"))))),
        shows("permitted subject", issue(name(attribute("O", "shop"), attribute("CN", "ann")), subjects, NO_AUTHORITY)),
        shows("subject outside", admin(subjects)),
        shows(
            "excluded subject in other case",
            issue(name(attribute("O", "SHOP ", PRINTABLE)), middle(excludes(directory(shop)))),
        ),
        shows("permitted address", admin(addresses, alternative(ip("192.0.2.7")))),
        shows("address outside", admin(addresses, alternative(ip("198.51.100.7")))),
        shows("address outside, in the CN", issue("198.51.100.7", addresses, NO_AUTHORITY)),
        shows("permitted e-mail", admin(mails, alternative(email("a@shop.example")))),
        shows("e-mail outside", admin(mails, alternative(email("a@x.shop.example")))),
        shows("e-mail outside, in the subject", issue(foreign_mail, mails, NO_AUTHORITY)),
        shows("permitted URI", admin(uris, alternative(uri("spiffe://a.shop.example/admin")))),
        shows("URI outside", admin(uris, alternative(uri("spiffe://bank.example/a.shop.example")))),
        shows("constraint with a maximum", admin(middle(with_distance), alternative(dns("shop.example")))),
    ]


def trust_stores() -> list[Listener]:
    def trusting(entry: Certificate, *rows: Row) -> Listener:
        return Listener("SSL", with_tls(entry), list(rows))

    ann = issue("ann", None, NO_AUTHORITY)
    bare = issue("ann", None, purposes(CLIENT))
    issued = issue("ann", ROOT, NO_AUTHORITY)
    old = issue("ann", None)
    expired = issue("ann", None, NO_AUTHORITY, days=PAST)
    for_servers = issue("ann", None, purposes(SERVER))
    unfit = issue("root", None, authority(), key_usage(SIGNATURE))
    expired_root = issue("root", None, authority(), days=PAST)
    narrow = issue("root", None, authority(0), permits(dns("shop.example")))
    upper = middle()
    identified = issue("root", None, authority(), extension("2.5.29.14", der(0x04, b"key")))

    def naming(key: bytes, serial: int) -> Certificate:
        named = sequence(der(0x80, key), der(0xA1, directory(identified.subject)), integer(serial, 0x82))
        return admin(identified, extension("2.5.29.35", named))

    return [
        trusting(
            ann,
            shows("pinned", ann),
            shows("pinned, another with its name", issue("ann", None, NO_AUTHORITY)),
            shows("by a pinned client", admin(ann)),
            shows("by a pinned client, with it in the chain", admin(ann), ann),
            shows("by a pinned client, version 1", issue("admin", ann)),
            shows("by an intermediate of a pinned client", admin(middle(by=ann))),
            shows("another name for a pinned key", issue("admin", None, NO_AUTHORITY, key=ann.key)),
        ),
        trusting(bare, shows("by a pinned client without basicConstraints", admin(bare))),
        trusting(
            issued,
            shows("pinned, of an unknown authority", issued),
            shows("by a pinned client of an unknown authority", admin(issued)),
            shows("by the authority of a pinned client", admin(ROOT), ROOT),
        ),
        trusting(old, shows("by an entry of version 1", admin(old))),
        trusting(expired, shows("pinned and expired", expired, stricter="renew it")),
        trusting(for_servers, shows("pinned, for servers only", for_servers)),
        trusting(unfit, shows("by a root without keyCertSign", admin(unfit))),
        trusting(expired_root, shows("by an expired root", admin(expired_root))),
        trusting(
            narrow,
            shows("beyond the root's pathlen", admin(middle(by=narrow))),
            shows("CN outside of the root's constraints", admin(narrow)),
            shows(
                "host outside of the root's constraints",
                admin(narrow, alternative(dns("bank.example"))),
                stricter="name constraints",
            ),
        ),
        trusting(
            upper,
            shows("by a trusted intermediate", admin(upper)),
            shows("by the root of a trusted intermediate", admin(ROOT)),
        ),
        trusting(
            identified,
            shows("names its root's key and serial", naming(b"key", identified.serial)),
            shows("names another key of its root", naming(b"other", identified.serial)),
            shows("names another serial of its root", naming(b"key", identified.serial + 1)),
        ),
    ]


def settings() -> list[Listener]:
    right = admin().key_store()
    cbc = "ECDHE-ECDSA-AES128-SHA256"
    gcm = {"ssl.cipher.suites": "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"}
    p521 = issue("admin", ROOT, key=ec.generate_private_key(ec.SECP521R1())).key_store()
    by_client = admin(issue("ann", ROOT, NO_AUTHORITY)).key_store()
    return [
        Listener("SSL", with_tls(ROOT), [
            Row("without TLS", lambda it: None),
            Row("TLS 1.2", lambda it: it.encrypt(right, TLS_12)),
            Row("TLS 1.2, P-521", lambda it: it.encrypt(p521, TLS_12)),
            Row("TLS 1.2, absent", lambda it: it.encrypt(None, TLS_12)),
            Row("TLS 1.2, by a client", lambda it: it.encrypt(by_client, TLS_12)),
            Row("TLS 1.2 with CBC", lambda it: it.encrypt(right, TLS_12, cbc), stricter="ECDHE and AES-GCM"),
        ]),
        Listener("SSL", with_tls(ROOT, demand="requested"), [
            shows("requested, right", admin()),
            shows("requested, absent", None),
            shows("requested, signed by itself", admin(None)),
            shows("requested, expired", issue("admin", ROOT, days=PAST)),
        ]),
        Listener("SSL", with_tls(ROOT, demand="none"), [shows("not asked for, right", admin())]),
        Listener("SSL", with_tls(ROOT) | {"ssl.enabled.protocols": "TLSv1.3"}, [
            Row("TLS 1.2 where only 1.3 is enabled", lambda it: it.encrypt(right, TLS_12)),
        ]),
        Listener("SSL", with_tls(ROOT) | gcm, [
            Row("an enabled suite", lambda it: it.encrypt(right, TLS_12, "ECDHE-ECDSA-AES256-GCM-SHA384")),
            Row("a suite that is not enabled", lambda it: it.encrypt(right, TLS_12, "ECDHE-ECDSA-AES128-GCM-SHA256")),
            Row("TLS 1.3 where only a suite of 1.2 is enabled", lambda it: it.encrypt(right, TLS_13)),
        ]),
    ]  # fmt: skip


def key_stores() -> Node:
    listeners = []
    for file in ["des.pem", "md5-des.pem", "rc2-40.pem", "rc2-128.pem", "rc4-40.pem", "rc4-128.pem"]:
        store = {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": str(STORES / file),
            "ssl.key.password": "changeit",
        }
        listeners.append(Listener("SSL", store, [shows(file, None)]))
    for file in ["aes.p12", "legacy.p12", "node.jks", "two.jks"]:
        store = {"ssl.keystore.location": str(STORES / file), "ssl.keystore.password": "changeit"}
        listeners.append(Listener("SSL", store, [shows(file, None)]))
    p521 = issue("node", ROOT, key=ec.generate_private_key(ec.SECP521R1()))
    store = {"ssl.keystore.type": "PEM", "ssl.keystore.location": f"{HERE}/p521.pem"}
    listeners.append(Listener("SSL", store, [shows("P-521", None)]))
    of_image = dict.fromkeys(["ssl.keystore.filename", "ssl.key.credentials", "jmx.port", "port.9092.tcp.addr"], "1")
    return Node("key store", listeners, of_image, {"p521.pem": p521.key_store()})


def in_pkcs12(called: str, owner: Certificate | None, others: list[Certificate], *rows: Row) -> Node:
    """A trust store as OpenSSL writes it: without Java's mark of trust."""
    own = x509.load_der_x509_certificate(owner.der) if owner else None
    more = [x509.load_der_x509_certificate(it.der) for it in others]
    encryption = serialization.BestAvailableEncryption(b"changeit")
    store = pkcs12.serialize_key_and_certificates(b"a", owner.key if owner else None, own, more, encryption)
    properties = {key: value for key, value in with_tls().items() if "truststore" not in key}
    properties |= {"ssl.truststore.location": f"{HERE}/trust.p12", "ssl.truststore.password": "changeit"}
    return Node(called, [Listener("SSL", properties, list(rows))], files={"trust.p12": store})


def nodes() -> list[Node]:
    ann = issue("ann", ROOT, NO_AUTHORITY)
    no_store = {key: value for key, value in with_tls().items() if "truststore" not in key}
    required = {"ssl.client.auth": "required"}
    revocation = "-Dcom.sun.net.ssl.checkRevocation=true"
    return [
        Node(
            "certificate",
            [Listener("SSL", with_tls(ROOT), own_certificates() + algorithms() + chains() + constraints())],
        ),
        Node("trust store", trust_stores()),
        Node("TLS", settings()),
        key_stores(),
        in_pkcs12("PKCS12 without marks", None, [ROOT], shows("by its root", admin())),
        in_pkcs12(
            "key store as trust store",
            ann,
            [ROOT],
            shows("its own", ann),
            shows("by its root", admin()),
            shows("by its key", admin(ann)),
        ),
        Node("no trust store", [Listener("SSL", no_store, [shows("by a root", admin())])]),
        Node("empty demand", [Listener("SSL", with_tls(ROOT, demand=""), [shows("absent", None)])], required),
        Node("revocation", [Listener("SSL", with_tls(ROOT), [shows("no list", admin())])], java_options=revocation),
    ]
