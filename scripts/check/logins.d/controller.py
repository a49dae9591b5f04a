"""The rows for the controller's listener, and for requests in an envelope."""

import struct
from collections.abc import Callable

import pki
from table import Listener, Node, Row, shows, types, with_plain, with_tls
from wire import (
    ALL_ACLS,
    DESCRIBE_ACLS,
    REFUSED,
    Connection,
    compact,
    header,
    outcome_of,
)

ENVELOPE, CREATE_ACLS, ALLOCATE_PRODUCER_IDS, BROKER_HEARTBEAT = 58, 30, 67, 63
LOOPBACK = bytes([127, 0, 0, 1])
STALE_BROKER_EPOCH = 77

# CreateAcls of version 1: the user `x` may read the topic `t`.
AN_ACL = header(CREATE_ACLS, 1) + b"\0\0\0\x01\x02\0\x01t\x03\0\x06User:x\0\x01*\x03\x03"


def principal(name: str, kind: str = "User", version: int = 0) -> bytes:
    return struct.pack(">h", version) + compact(kind.encode()) + compact(name.encode()) + b"\0\0"


def forwards(
    user: str, client: bytes | None, address: bytes = LOOPBACK, inner: bytes = AN_ACL
) -> Callable[[Connection], str]:
    """The outcome is what the request in the envelope gets."""

    def attempt(connection: Connection) -> str:
        connection.plain(user, "right")
        body = compact(inner) + (b"\0" if client is None else compact(client)) + compact(address) + b"\0"
        response = connection.ask(ENVELOPE, 0, body, is_flexible=True)
        if any(response[-3:-1]):
            return REFUSED
        behind_length = response[2:] if response[0] & 0x80 else response[1:]
        # The correlation id, the throttle time and the number of results come first.
        return outcome_of(int.from_bytes(behind_length[12:14]))

    return attempt


def as_broker(user: str, api: int, body: bytes) -> Callable[[Connection], str]:
    """A request of broker 1 with a wrong epoch. Only an admin is told about the epoch."""

    def attempt(connection: Connection) -> str:
        connection.plain(user, "right")
        error = int.from_bytes(connection.ask(api, 0, struct.pack(">iq", 1, 1 << 40) + body, is_flexible=True)[4:6])
        return outcome_of(0 if error == STALE_BROKER_EPOCH else error)

    return attempt


def nodes() -> list[Node]:
    admin = principal("admin")
    describe = header(DESCRIBE_ACLS, 1) + ALL_ACLS
    heartbeat = bytes(8) + b"\0\0\0"
    with_passwords = Listener("SASL_PLAINTEXT", {}, [
        types("right", "admin", "right"),
        types("another user", "ann", "right"),
        types("wrong password", "admin", "wrong"),
        types("the password of the brokers' listener", "admin", "other"),
        Row("no login", lambda it: None),
        Row("an admin's heartbeat", as_broker("admin", BROKER_HEARTBEAT, heartbeat)),
        Row("a user's heartbeat", as_broker("ann", BROKER_HEARTBEAT, heartbeat)),
        Row("an admin's producer ids", as_broker("admin", ALLOCATE_PRODUCER_IDS, b"\0")),
        Row("a user's producer ids", as_broker("ann", ALLOCATE_PRODUCER_IDS, b"\0")),
        Row("envelope of a node for an admin", forwards("node", admin)),
        Row("envelope of a node for a user", forwards("node", principal("ann"))),
        Row("envelope of a user for an admin", forwards("ann", admin)),
        Row("envelope for another type of principal", forwards("node", principal("admin", "Group"))),
        Row("envelope for an empty name", forwards("node", principal(""))),
        Row("envelope without a principal", forwards("node", None)),
        Row("envelope with an empty principal", forwards("node", b"")),
        Row("envelope with a principal of a later version", forwards("node", principal("admin", version=9))),
        Row("envelope without an address", forwards("node", admin, b"")),
        Row("envelope with half an address", forwards("node", admin, LOOPBACK[:2])),
        Row("envelope with a request that is not forwarded", forwards("node", admin, inner=describe)),
    ])  # fmt: skip
    of_brokers = [
        Listener("SASL_PLAINTEXT", with_plain('user_admin="other" user_node="right"'), [
            Row("envelope at a broker's listener", forwards("node", admin)),
            Row("heartbeat at a broker's listener", as_broker("node", BROKER_HEARTBEAT, heartbeat)),
        ]),
    ]  # fmt: skip
    ann = pki.issue("ann", None, pki.NO_AUTHORITY)
    with_certificates = Listener("SSL", with_tls(pki.ROOT, ann), [
        shows("right", pki.issue("admin", pki.ROOT)),
        shows("pinned", ann),
        shows("by a pinned client", pki.issue("admin", ann, pki.NO_AUTHORITY)),
        shows("absent", None),
        shows("signed by itself", pki.issue("admin", None)),
        shows("expired", pki.issue("admin", pki.ROOT, days=(-4, -2))),
        Row("without TLS", lambda it: None),
    ])  # fmt: skip
    return [
        Node("controller", of_brokers, controller=with_passwords),
        Node("controller with TLS", [], admins=["CN=node"], controller=with_certificates),
    ]
