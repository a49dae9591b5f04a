"""Generated chains for signature algorithms, key types, and the encodings of both."""

import hashlib
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Any

from certificates import admin
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from pki import (
    ALGORITHM,
    NO_AUTHORITY,
    NULL,
    OF_ECDSA,
    OF_RSA,
    PUBLIC_KEY,
    ROOT,
    Certificate,
    authority,
    der,
    find_hash,
    integer,
    issue,
    method,
    oid,
    reissue,
    rsa_key,
    sequence,
    signature,
    split,
)
from table import Chain

NIST = "2.16.840.1.101.3.4"
HASH_IDS = {
    "sha1": "1.3.14.3.2.26",
    "sha224": f"{NIST}.2.4",
    "sha256": f"{NIST}.2.1",
    "sha384": f"{NIST}.2.2",
    "sha512": f"{NIST}.2.3",
    "sha512_224": f"{NIST}.2.5",
    "sha512_256": f"{NIST}.2.6",
    "sha3_256": f"{NIST}.2.8",
}
PSS, MGF1 = oid("1.2.840.113549.1.1.10"), oid("1.2.840.113549.1.1.8")
KEYS: dict[str, Any] = {
    "RSA": rsa_key(2048),
    "P-256": ec.generate_private_key(ec.SECP256R1()),
    "P-384": ec.generate_private_key(ec.SECP384R1()),
    "P-521": ec.generate_private_key(ec.SECP521R1()),
    "Ed25519": ed25519.Ed25519PrivateKey.generate(),
    "Ed448": ed448.Ed448PrivateKey.generate(),
}
ISSUERS = {kind: issue(kind, ROOT, authority(), key=key) for kind, key in KEYS.items()}
RSA = ISSUERS["RSA"]


def with_forgery(label: str, leaf: Certificate) -> Iterator[Chain]:
    """The chain, and the same signature under another subject."""
    yield Chain(label, leaf)
    forged = leaf.der.replace(b"admin", b"Admin")
    yield Chain(f"{label}, forged", replace(leaf, der=forged))


def signed_as(issuer: Certificate, algorithm: bytes, digest: str = "sha256") -> Certificate:
    return reissue(admin(issuer), {ALGORITHM: algorithm}, partial(signature, issuer.key, digest))


def with_key(holder: Certificate, algorithm: bytes = b"", bits: bytes = b"") -> Certificate:
    old_algorithm, old_bits = split(split(split(holder.der)[0])[PUBLIC_KEY])
    return reissue(holder, {PUBLIC_KEY: sequence(algorithm or old_algorithm, bits or old_bits)})


def hashes() -> Iterator[Chain]:
    for kind in ["RSA", "P-256", "P-384", "P-521"]:
        for digest in OF_RSA if kind == "RSA" else OF_ECDSA:
            yield from with_forgery(f"{kind} with {digest}", issue("admin", ISSUERS[kind], digest=digest))
    for kind in ["Ed25519", "Ed448"]:
        yield from with_forgery(kind, admin(ISSUERS[kind]))

    yield Chain("RSA with sha3_256", signed_as(RSA, sequence(oid(f"{NIST}.3.14"), NULL), "sha3_256"))
    yield Chain("P-256 with sha3_256", signed_as(ROOT, sequence(oid(f"{NIST}.3.10")), "sha3_256"))
    yield Chain("RSA with the OIW identifier of sha1", signed_as(RSA, sequence(oid("1.3.14.3.2.29"), NULL), "sha1"))
    specified = sequence(oid("1.2.840.10045.4.3"), sequence(oid(HASH_IDS["sha256"])))
    yield Chain("ECDSA with the hash as parameter", signed_as(ROOT, specified))
    yield Chain("ECDSA labelled as RSA", signed_as(ROOT, method(RSA.key, "sha256")))


def parameters() -> Iterator[Chain]:
    values = {"absent": b"", "NULL": NULL, "a number": integer(1), "a curve": oid("1.2.840.10045.3.1.7")}
    for kind in ["RSA", "P-256", "Ed25519"]:
        issuer = ISSUERS[kind]
        identifier = split(method(issuer.key, "sha256"))[0]
        for label, value in values.items():
            algorithm = sequence(identifier, value)
            yield Chain(f"{kind}, parameter {label}", signed_as(issuer, algorithm))
            yield Chain(f"{kind}, outer parameter {label}", reissue(admin(issuer), {}, outer=algorithm))


def pkcs1_paddings() -> Iterator[Chain]:
    def sign(parameter: bytes, trailer: bytes, message: bytes) -> bytes:
        info = sequence(sequence(oid(HASH_IDS["sha256"]), parameter), der(0x04, hashlib.sha256(message).digest()))
        padded = b"\x01" + (b"\0" + info + trailer).rjust(254, b"\xff")
        key = RSA.key.private_numbers()
        return pow(int.from_bytes(padded), key.d, key.public_numbers.n).to_bytes(256)

    yield from with_forgery("DigestInfo without NULL", reissue(admin(RSA), {}, partial(sign, b"", b"")))
    yield Chain("DigestInfo with trailing bytes", reissue(admin(RSA), {}, partial(sign, NULL, b"x")))


def pss_algorithm(digest: str, mask: str, salt: int, null: bytes = NULL, trailer: bytes = b"") -> bytes:
    hash_field = der(0xA0, sequence(oid(HASH_IDS[digest]), null))
    mask_field = der(0xA1, sequence(MGF1, sequence(oid(HASH_IDS[mask]), null)))
    return sequence(PSS, sequence(hash_field, mask_field, der(0xA2, integer(salt)), trailer))


def pss_signed(digest: str, mask: str, salt: int, stated: bytes = b"", issuer: Certificate = RSA) -> Certificate:
    def sign(message: bytes) -> bytes:
        return issuer.key.sign(message, padding.PSS(padding.MGF1(find_hash(mask)), salt), find_hash(digest))

    return reissue(admin(issuer), {ALGORITHM: stated or pss_algorithm(digest, mask, salt)}, sign)


def pss() -> Iterator[Chain]:
    for digest in HASH_IDS:
        yield Chain(f"PSS with {digest}", pss_signed(digest, digest, find_hash(digest).digest_size))
    for salt in [0, 20, 32, 222]:
        yield from with_forgery(f"PSS with a salt of {salt}", pss_signed("sha256", "sha256", salt))
    yield Chain("PSS with another hash for its mask", pss_signed("sha256", "sha1", 32))
    yield Chain("PSS with default parameters", pss_signed("sha1", "sha1", 20, sequence(PSS, sequence())))
    yield Chain("PSS with sha1 and no parameters", pss_signed("sha1", "sha1", 20, sequence(PSS)))

    usual = ("sha256", "sha256", 32)
    for label, algorithm in {
        "hashes without NULL": pss_algorithm(*usual, null=b""),
        "trailer 1": pss_algorithm(*usual, trailer=der(0xA3, integer(1))),
        "trailer 2": pss_algorithm(*usual, trailer=der(0xA3, integer(2))),
        "an unknown field": pss_algorithm(*usual, trailer=der(0xA4, integer(1))),
        "a shorter salt": pss_algorithm("sha256", "sha256", 20),
        "a huge salt": pss_algorithm("sha256", "sha256", 2**31 - 1),
        "another hash": pss_algorithm("sha384", "sha384", 32),
        "no parameters": sequence(PSS),
    }.items():
        yield Chain(f"PSS that states {label}", pss_signed(*usual, algorithm))
        yield Chain(f"PSS by a key that states {label}", pss_signed(*usual, issuer=with_key(RSA, algorithm)))
    yield Chain("PKCS#1 by a key for PSS", admin(with_key(RSA, sequence(PSS))))
    yield Chain("PKCS#1 by a key with PSS parameters", admin(with_key(RSA, pss_algorithm(*usual))))


def keys() -> Iterator[Chain]:
    for kind in ["RSA", "P-384", "P-521", "Ed25519"]:
        yield Chain(f"client key {kind}", issue("admin", ROOT, key=KEYS[kind]))
    for kind in ["P-256", "P-521"]:
        point = KEYS[kind].public_key().public_bytes(Encoding.X962, PublicFormat.CompressedPoint)
        issuer = with_key(ISSUERS[kind], bits=der(0x03, b"\0", point))
        yield Chain(f"CA key {kind}, compressed", issue("admin", issuer, digest="sha512"))
    for curve in [ec.SECP256K1(), ec.BrainpoolP256R1()]:
        yield Chain(f"CA key {curve.name}", admin(issue("ca", ROOT, authority(), key=ec.generate_private_key(curve))))

    client = issue("admin", ROOT, NO_AUTHORITY, key=RSA.key)
    without_null = sequence(oid("1.2.840.113549.1.1.1"))
    yield Chain("client key RSA without NULL", with_key(client, without_null))
    yield Chain("CA key RSA without NULL", admin(with_key(RSA, without_null)))
    yield Chain("CA key Ed25519 with NULL", admin(with_key(ISSUERS["Ed25519"], sequence(oid("1.3.101.112"), NULL))))
    for label, algorithm in {"PSS": sequence(PSS), "PSS with sha256": pss_algorithm("sha256", "sha256", 32)}.items():
        restricted = with_key(client, algorithm)
        restricted.key_algorithm = algorithm
        yield Chain(f"client key for {label}", restricted)


def generate() -> list[Chain]:
    return [*hashes(), *parameters(), *pkcs1_paddings(), *pss(), *keys()]
