"""A minimal TLS 1.3 client that sends any bytes as its certificates, and does not check the server.

OpenSSL does not load a malformed certificate, and withholds one whose algorithm the server has not offered."""

import hashlib
import hmac
import itertools
import os
from collections.abc import Callable

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, x25519
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

CHANGE_CIPHER_SPEC, ALERT, HANDSHAKE, DATA = 20, 21, 22, 23
CLIENT_HELLO, CERTIFICATE, CERTIFICATE_VERIFY, FINISHED = 1, 11, 15, 20
GROUPS, SIGNATURE_SCHEMES, VERSIONS, KEY_SHARE = b"\0\x0a", b"\0\x0d", b"\0\x2b", b"\0\x33"
TLS_12, TLS_13, AES_128_GCM, X25519, ECDSA_P256 = b"\3\3", b"\3\4", b"\x13\1", b"\0\x1d", b"\4\3"
ZEROS = bytes(32)


def vector(width: int, body: bytes) -> bytes:
    return len(body).to_bytes(width) + body


def expand(secret: bytes, label: bytes, context: bytes = b"", size: int = 32) -> bytes:
    info = size.to_bytes(2) + vector(1, b"tls13 " + label) + vector(1, context)
    return hmac.digest(secret, info + b"\1", "sha256")[:size]


def advance(secret: bytes, material: bytes) -> bytes:
    """The next secret of the key schedule (RFC 8446 §7.1)."""
    return hmac.digest(expand(secret, b"derived", hashlib.sha256().digest()), material, "sha256")


class TrafficKey:
    def __init__(self, secret: bytes, label: bytes, transcript: bytes) -> None:
        self.secret = expand(secret, label, transcript)
        self.cipher = AESGCM(expand(self.secret, b"key", size=16))
        first = int.from_bytes(expand(self.secret, b"iv", size=12))
        self.nonces = ((first ^ number).to_bytes(12) for number in itertools.count())


class RawTls:
    def __init__(self, read: Callable[[int], bytes], write: Callable[[bytes], None]) -> None:
        self.read = read
        self.write = write
        self.transcript = hashlib.sha256()

    def shake_hands(self, chain: list[bytes], key: ec.EllipticCurvePrivateKey) -> None:
        secret = advance(hmac.digest(ZEROS, ZEROS, "sha256"), self.exchange_hellos())
        self.switch_keys(secret, b"hs", self.transcript.digest())
        flight = b""
        while flight[-36:-32] != bytes([FINISHED, 0, 0, 32]):
            flight += self.receive(HANDSHAKE)
        self.transcript.update(flight)
        after_server = self.transcript.digest()

        flight = self.add_message(CERTIFICATE, b"\0" + vector(3, b"".join(vector(3, it) + b"\0\0" for it in chain)))
        signed = b" " * 64 + b"TLS 1.3, client CertificateVerify\0" + self.transcript.digest()
        proof = key.sign(signed, ec.ECDSA(hashes.SHA256()))
        flight += self.add_message(CERTIFICATE_VERIFY, ECDSA_P256 + vector(2, proof))
        finished = hmac.digest(expand(self.outgoing.secret, b"finished"), self.transcript.digest(), "sha256")
        self.send(flight + self.add_message(FINISHED, finished), HANDSHAKE)
        self.switch_keys(advance(secret, ZEROS), b"ap", after_server)

    def exchange_hellos(self) -> bytes:
        """Returns the shared secret."""
        share = x25519.X25519PrivateKey.generate()
        extensions = {
            GROUPS: vector(2, X25519),
            SIGNATURE_SCHEMES: vector(2, ECDSA_P256),
            VERSIONS: vector(1, TLS_13),
            KEY_SHARE: vector(2, X25519 + vector(2, share.public_key().public_bytes_raw())),
        }
        hello = TLS_12 + os.urandom(32) + vector(1, b"") + vector(2, AES_128_GCM) + vector(1, b"\0")
        hello += vector(2, b"".join(kind + vector(2, value) for kind, value in extensions.items()))
        self.write(bytes([HANDSHAKE]) + TLS_12 + vector(2, self.add_message(CLIENT_HELLO, hello)))

        _, reply = self.read_record()
        self.transcript.update(reply)
        server_share = reply.split(KEY_SHARE + b"\0\x24" + X25519 + b"\0\x20")[1][:32]
        return share.exchange(x25519.X25519PublicKey.from_public_bytes(server_share))

    def switch_keys(self, secret: bytes, stage: bytes, transcript: bytes) -> None:
        self.outgoing = TrafficKey(secret, b"c %s traffic" % stage, transcript)
        self.incoming = TrafficKey(secret, b"s %s traffic" % stage, transcript)

    def add_message(self, kind: int, body: bytes) -> bytes:
        message = bytes([kind]) + vector(3, body)
        self.transcript.update(message)
        return message

    def read_record(self) -> tuple[bytes, bytes]:
        header = self.read(5)
        return header, self.read(int.from_bytes(header[3:]))

    def send(self, body: bytes, kind: int = DATA) -> None:
        plain = body + bytes([kind])
        header = bytes([DATA]) + TLS_12 + (len(plain) + 16).to_bytes(2)
        self.write(header + self.outgoing.cipher.encrypt(next(self.outgoing.nonces), plain, header))

    def receive(self, kind: int = DATA) -> bytes:
        """The next record of this kind. An alert raises ConnectionError."""
        while True:
            header, body = self.read_record()
            if header[0] == CHANGE_CIPHER_SPEC:
                continue
            plain = self.incoming.cipher.decrypt(next(self.incoming.nonces), body, header).rstrip(b"\0")
            if plain[-1] == ALERT:
                raise ConnectionError(f"TLS alert {plain[1]}")
            if plain[-1] == kind:
                return plain[:-1]
