"""Certificates, right and wrong. They are written value by value, since libraries refuse to make the wrong ones."""

import base64
import ipaddress
import itertools
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, padding, rsa

UTF8, PRINTABLE, T61, IA5, BMP = 0x0C, 0x13, 0x14, 0x16, 0x1E
NUMERIC, UNIVERSAL = 0x12, 0x1C
ATTRIBUTES = {
    "CN": "2.5.4.3",
    "O": "2.5.4.10",
    "OU": "2.5.4.11",
    "DC": "0.9.2342.19200300.100.1.25",
    "EMAIL": "1.2.840.113549.1.9.1",
    "SERIAL": "2.5.4.5",
}
CLIENT, SERVER, CODE, ANY = "1.3.6.1.5.5.7.3.2", "1.3.6.1.5.5.7.3.1", "1.3.6.1.5.5.7.3.3", "2.5.29.37.0"
SIGNATURE, ENCIPHERMENT, CERT_SIGN = 0x80, 0x20, 0x04
OF_ECDSA = {"sha1": "1", "sha224": "3.1", "sha256": "3.2", "sha384": "3.3", "sha512": "3.4"}
OF_RSA = {"md5": 4, "sha1": 5, "sha224": 14, "sha256": 11, "sha384": 12, "sha512": 13, "sha512_256": 16}
NULL = b"\x05\x00"
SERIALS = itertools.count(1)


def der(tag: int, *parts: bytes) -> bytes:
    body = b"".join(parts)
    length = bytes([len(body)]) if len(body) < 128 else b"\x82" + len(body).to_bytes(2)
    if 128 <= len(body) < 256:
        length = bytes([0x81, len(body)])
    return bytes([tag]) + length + body


def sequence(*parts: bytes) -> bytes:
    return der(0x30, *parts)


def integer(number: int, tag: int = 0x02) -> bytes:
    return der(tag, number.to_bytes(number.bit_length() // 8 + 1))


def oid(text: str) -> bytes:
    first, second, *rest = map(int, text.split("."))
    body = b""
    for number in [40 * first + second, *rest]:
        shifts = range((max(number.bit_length(), 1) - 1) // 7 * 7, -1, -7)
        body += bytes(number >> shift & 127 | (128 if shift else 0) for shift in shifts)
    return der(0x06, body)


def flags(byte: int) -> bytes:
    unused = (byte & -byte).bit_length() - 1
    return der(0x03, bytes([unused, byte]))


def attribute(kind: str, value: str, tag: int = UTF8) -> bytes:
    encoding = {BMP: "utf-16-be", T61: "latin-1", UNIVERSAL: "utf-32-be"}.get(tag, "utf-8")
    return sequence(oid(ATTRIBUTES[kind]), der(tag, value.encode(encoding)))


def name(*parts: bytes) -> bytes:
    """Each part is one attribute, or several."""
    return sequence(*(der(0x31, part) for part in parts))


def named(common: str) -> bytes:
    return name(attribute("CN", common))


def extension(kind: str, value: bytes, is_critical: bool = False) -> bytes:
    return sequence(oid(kind), b"\x01\x01\xff" if is_critical else b"", der(0x04, value))


def authority(length: int | None = None) -> bytes:
    return extension("2.5.29.19", sequence(b"\x01\x01\xff", b"" if length is None else integer(length)), True)


NO_AUTHORITY = extension("2.5.29.19", sequence())


def key_usage(byte: int) -> bytes:
    return extension("2.5.29.15", flags(byte), True)


def purposes(*kinds: str) -> bytes:
    return extension("2.5.29.37", sequence(*map(oid, kinds)))


def netscape_type(byte: int) -> bytes:
    return extension("2.16.840.1.113730.1.1", flags(byte))


def dns(host: str) -> bytes:
    return der(0x82, host.encode())


def email(address: str) -> bytes:
    return der(0x81, address.encode())


def uri(text: str) -> bytes:
    return der(0x86, text.encode())


def ip(*addresses: str) -> bytes:
    """An address, or for a constraint a network and its mask."""
    return der(0x87, *(ipaddress.ip_address(address).packed for address in addresses))


def directory(subject: bytes) -> bytes:
    return der(0xA4, subject)


def alternative(*names: bytes) -> bytes:
    return extension("2.5.29.17", sequence(*names))


def permits(*names: bytes) -> bytes:
    return extension("2.5.29.30", sequence(der(0xA0, *map(sequence, names))), True)


def excludes(*names: bytes) -> bytes:
    return extension("2.5.29.30", sequence(der(0xA1, *map(sequence, names))), True)


def pem(label: str, body: bytes) -> str:
    return f"-----BEGIN {label}-----\n{base64.encodebytes(body).decode()}-----END {label}-----\n"


def rsa_key(bits: int) -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65537, bits)


@dataclass
class Certificate:
    subject: bytes
    key: Any
    serial: int
    der: bytes
    issuer: Certificate | None
    # Replaces the algorithm of the private key, since `cryptography` cannot restrict an RSA key to PSS.
    key_algorithm: bytes = b""

    def pem(self) -> str:
        return pem("CERTIFICATE", self.der)

    def chain(self) -> list[Certificate]:
        """It and its authorities, without the root."""
        return [self, *self.issuer.chain()] if self.issuer and self.issuer.issuer else [self]

    def key_store(self, chain: list[Certificate] | None = None) -> str:
        form = serialization.PrivateFormat.PKCS8
        key = self.key.private_bytes(serialization.Encoding.DER, form, serialization.NoEncryption())
        version, algorithm, secret = split(key)
        key = sequence(version, self.key_algorithm or algorithm, secret)
        return pem("PRIVATE KEY", key) + "".join(it.pem() for it in chain or self.chain())


def find_hash(digest: str) -> Any:
    return getattr(hashes, digest.upper())()


def method(key: Any, digest: str) -> bytes:
    if isinstance(key, ed25519.Ed25519PrivateKey):
        return sequence(oid("1.3.101.112"))
    if isinstance(key, ed448.Ed448PrivateKey):
        return sequence(oid("1.3.101.113"))
    if isinstance(key, rsa.RSAPrivateKey):
        return sequence(oid(f"1.2.840.113549.1.1.{OF_RSA[digest]}"), NULL)
    return sequence(oid(f"1.2.840.10045.4.{OF_ECDSA[digest]}"))


def signature(key: Any, digest: str, message: bytes) -> bytes:
    if isinstance(key, rsa.RSAPrivateKey):
        return key.sign(message, padding.PKCS1v15(), find_hash(digest))
    if isinstance(key, ec.EllipticCurvePrivateKey):
        return key.sign(message, ec.ECDSA(find_hash(digest)))
    return key.sign(message)


def issue(
    subject: str | bytes,
    by: Certificate | None,
    *extensions: bytes,
    key: Any = None,
    days: tuple[int, int] = (-2, 2),
    digest: str = "sha256",
    issuer_name: bytes | None = None,
) -> Certificate:
    """Without `by` it signs itself. Without extensions it has version 1. `days` count from today."""
    subject = named(subject) if isinstance(subject, str) else subject
    key = key or ec.generate_private_key(ec.SECP256R1())
    signer = by.key if by else key
    serial = next(SERIALS)
    dates = [(datetime.now(UTC) + timedelta(days=day)).strftime("%y%m%d%H%M%SZ") for day in days]
    signed = sequence(
        der(0xA0, integer(2)) if extensions else b"",
        integer(serial),
        method(signer, digest),
        issuer_name or (by.subject if by else subject),
        sequence(*(der(0x17, date.encode()) for date in dates)),
        subject,
        key.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo),
        der(0xA3, sequence(*extensions)) if extensions else b"",
    )
    whole = sequence(signed, method(signer, digest), der(0x03, b"\0", signature(signer, digest, signed)))
    return Certificate(subject, key, serial, whole, by)


def split(value: bytes) -> list[bytes]:
    """The elements of a constructed DER value."""

    def header_size(data: bytes) -> int:
        return 2 + max(data[1] - 128, 0)

    elements = []
    rest = value[header_size(value) :]
    while rest:
        end = header_size(rest) + (int.from_bytes(rest[2 : header_size(rest)]) or rest[1])
        elements.append(rest[:end])
        rest = rest[end:]
    return elements


# The positions of the signed fields in a version 3 certificate.
VERSION, ALGORITHM, VALIDITY, PUBLIC_KEY = 0, 2, 4, 6


def reissue(
    old: Certificate, changes: dict[int, bytes], sign: Callable[[bytes], bytes] | None = None, outer: bytes = b""
) -> Certificate:
    """Replaces signed fields, and signs again. `outer` replaces the unsigned copy of the algorithm."""
    fields = [changes.get(index, field) for index, field in enumerate(split(split(old.der)[0]))]
    signed = sequence(*fields)
    value = sign(signed) if sign else signature((old.issuer or old).key, "sha256", signed)
    return replace(old, der=sequence(signed, outer or fields[ALGORITHM], der(0x03, b"\0", value)))


ROOT = issue("root", None, authority())
NODE = issue("node", ROOT, alternative(dns("localhost")))
