"""A client of Kafka's protocol that sends whatever it is told to."""

import base64
import hashlib
import hmac
import socket
import ssl
import struct
import tempfile
from collections.abc import Callable

from pki import Certificate
from raw_tls import RawTls

# What a client gets, from least to most. A user is let in, and an admin may also read the ACLs.
NO_START, REFUSED, USER, ADMIN = OUTCOMES = ("no start", "refused", "user", "admin")

DESCRIBE_ACLS, HANDSHAKE, AUTHENTICATE = 29, 17, 36
ALL_ACLS = b"\x01\xff\xff\x01\xff\xff\xff\xff\x01\x01"
CLUSTER_AUTHORIZATION_FAILED = 31


class Refused(Exception):
    """The peer has said no, or has closed the connection."""


def tls_context(protocol: ssl._SSLMethod, key_store: str | None) -> ssl.SSLContext:
    """It checks nothing, and shows any certificate, however weak."""
    context = ssl.SSLContext(protocol)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("ALL:@SECLEVEL=0")
    if key_store:
        with tempfile.NamedTemporaryFile("w") as file:
            file.write(key_store)
            file.flush()
            context.load_cert_chain(file.name)
    return context


def header(api: int, version: int, is_flexible: bool = False) -> bytes:
    return struct.pack(">hhih", api, version, 1, 0) + (b"\0" if is_flexible else b"")


def sized(body: bytes) -> bytes:
    return struct.pack(">i", len(body)) + body


def compact(body: bytes) -> bytes:
    assert len(body) < 127
    return bytes([len(body) + 1]) + body


def outcome_of(error: int) -> str:
    return {0: ADMIN, CLUSTER_AUTHORIZATION_FAILED: USER}.get(error, REFUSED)


class Connection:
    """A peer that is silent for 30 s raises TimeoutError: that is no answer of any kind."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=30)

    def encrypt(self, key_store: str | None, version: ssl.TLSVersion | None = None, suites: str = "") -> None:
        context = tls_context(ssl.PROTOCOL_TLS_CLIENT, key_store)
        if version:
            context.minimum_version = context.maximum_version = version
        if suites:
            context.set_ciphers(suites)
        try:
            self.socket = context.wrap_socket(self.socket, server_hostname="localhost")
        except (ssl.SSLError, ConnectionError) as error:
            raise Refused from error

    def read(self, count: int) -> bytes:
        received = b""
        while len(received) < count:
            if not (more := self.socket.recv(count - len(received))):
                raise Refused
            received += more
        return received

    def exchange(self, frame: bytes) -> bytes:
        try:
            self.socket.sendall(sized(frame))
            size = self.read(4)
            # An alert of TLS is no frame.
            if size[0]:
                raise Refused
            return self.read(int.from_bytes(size))
        except (ssl.SSLError, ConnectionError) as error:
            raise Refused from error

    def ask(self, api: int, version: int, body: bytes, is_flexible: bool = False) -> bytes:
        return self.exchange(header(api, version, is_flexible) + body)[5 if is_flexible else 4 :]

    def rights(self) -> str:
        return outcome_of(int.from_bytes(self.ask(DESCRIBE_ACLS, 1, ALL_ACLS)[4:6]))

    def rights_with_chain(self, chain: list[Certificate]) -> str:
        """Sends these certificates unchanged over TLS 1.3. The first must have a P-256 key."""
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        tls = RawTls(self.read, self.socket.sendall)
        response = b""
        try:
            tls.shake_hands([it.der for it in chain], chain[0].key)
            tls.send(sized(header(DESCRIBE_ACLS, 1) + ALL_ACLS))
            # The error code follows the size, the correlation id and the throttle time.
            while len(response) < 14:
                response += tls.receive()
        except ConnectionError as error:
            raise Refused from error
        return outcome_of(int.from_bytes(response[12:14]))

    def handshake(self, mechanism: str, version: int = 1) -> None:
        if any(self.ask(HANDSHAKE, version, struct.pack(">h", len(mechanism)) + mechanism.encode())[:2]):
            raise Refused

    def authenticate(self, message: str) -> str:
        response = self.ask(AUTHENTICATE, 1, sized(message.encode()))
        if any(response[:2]):
            raise Refused
        behind_text = 4 + max(int.from_bytes(response[2:4], signed=True), 0)
        return response[behind_text + 4 : -8].decode()

    def plain(self, user: str, password: str, acts_as: str = "") -> None:
        self.handshake("PLAIN")
        self.authenticate(f"{acts_as}\0{user}\0{password}")

    def bearer(self, message: str) -> None:
        self.handshake("OAUTHBEARER")
        if self.authenticate(message):
            # The reply is a refusal, which a client must acknowledge.
            self.authenticate("\x01")

    def scram(
        self,
        first: str,
        password: str,
        bits: int = 256,
        last: Callable[[str], str] = lambda nonce: f"c=biws,r={nonce}",
        proof: Callable[[bytes], bytes] = lambda right: right,
    ) -> None:
        """`last` makes the last message from the nonce, and `proof` may change the proof that follows it."""
        self.handshake(f"SCRAM-SHA-{bits}")
        challenge = self.authenticate(first)
        told = dict(field.split("=", 1) for field in challenge.split(","))
        digest = f"sha{bits}"
        salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(told["s"]), int(told["i"]))
        key = hmac.digest(salted, b"Client Key", digest)
        messages = f"{first.split(',', 2)[2]},{challenge},{last(told['r'])}"
        mask = hmac.digest(hashlib.new(digest, key).digest(), messages.encode(), digest)
        shown = proof(bytes(a ^ b for a, b in zip(key, mask, strict=True)))
        self.authenticate(f"{last(told['r'])},p={base64.b64encode(shown).decode()}")
