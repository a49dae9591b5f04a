"""Turns the generated certificate chains into rows, and lists those on which we differ from Kafka."""

import ssl
from collections.abc import Iterator

import algorithms
import names
import structures
from cryptography.hazmat.primitives.asymmetric import ec
from table import Chain, Listener, Node, Row, with_tls

# The values are as in `Row`.
STRICTER = {
    "Ed448": "kind of key",
    "client key for PSS, TLSv1_2": "peer sent no certificates",
    "client key for PSS with sha256, TLSv1_2": "peer sent no certificates",
    "P-256, parameter a number": "parameters are missing or invalid",
    "forbidden CN second in its RDN": "name constraints",
    "basicConstraints with a further element": "has a malformed",
    "basicConstraints with a further element, in a CA": "has a malformed",
    "keyUsage malformed, not critical": "has a malformed",
}
LENIENT = {"names and contains a former root": "an earlier version of its root"}

# With TLS 1.3, Java 17 accepts these as we do, but Java 25 does not.
ONLY_TLS_12 = [f"{kind} with sha224" for kind in ["RSA", "P-256", "P-384", "P-521"]]


def make_rows(chain: Chain) -> Iterator[Row]:
    sent = chain.certificates()

    def through_openssl(version: ssl.TLSVersion) -> Row:
        name = f"{chain.name}, {version.name}"
        return Row(name, lambda it: it.encrypt(chain.leaf.key_store(sent), version), STRICTER.get(name, ""))

    if chain.name in ONLY_TLS_12:
        yield through_openssl(ssl.TLSVersion.TLSv1_2)
    elif isinstance(chain.leaf.key, ec.EllipticCurvePrivateKey) and chain.leaf.key.key_size == 256:
        notes = STRICTER.get(chain.name, ""), LENIENT.get(chain.name, "")
        yield Row(chain.name, lambda it: it.rights_with_chain(sent), *notes)
    else:
        # The handshake signature of another key type depends on the TLS version.
        yield through_openssl(ssl.TLSVersion.TLSv1_2)
        yield through_openssl(ssl.TLSVersion.TLSv1_3)


def nodes() -> list[Node]:
    chains = algorithms.generate() + names.generate() + structures.generate()
    trusted = {chain.trusted.der: chain.trusted for chain in chains}
    rows = [row for chain in chains for row in make_rows(chain)]
    return [Node("chain", [Listener("SSL", with_tls(*trusted.values()), rows)])]
