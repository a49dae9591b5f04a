"""What the table consists of: nodes, their listeners, and the clients that try each."""

from collections.abc import Callable
from dataclasses import dataclass, field

import pki
from wire import Connection

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule"
BEARER = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"

# Each node has these users of SCRAM-SHA-256, with the password `right`.
SCRAM_USERS = ["admin", "ann", "jörg"]

# In a property or in KAFKA_OPTS this is the folder of the node's files.
HERE = "@HERE@"


@dataclass
class Row:
    name: str
    # Logs in. If it returns no outcome, the connection is then asked for its rights.
    attempt: Callable[[Connection], str | None]
    # Where we refuse and Kafka does not: words that our log must then have, and docs/broker/security.md too.
    stricter: str = ""
    # Where we let in and Kafka does not: words of docs/broker/security.md.
    lenient: str = ""


@dataclass
class Chain:
    """A generated certificate chain, from which generated.py makes rows."""

    name: str
    leaf: pki.Certificate
    # What the client sends after its own certificate. By default, its intermediate CAs.
    rest: list[pki.Certificate] | None = None
    trusted: pki.Certificate = field(default_factory=lambda: pki.ROOT)

    def certificates(self) -> list[pki.Certificate]:
        return self.leaf.chain() if self.rest is None else [self.leaf, *self.rest]


@dataclass
class Listener:
    protocol: str
    # Without their prefix.
    properties: dict[str, str]
    rows: list[Row]


@dataclass
class Node:
    """Its super users are `admin`, `CN=admin`, the node itself, and `admins`."""

    name: str
    listeners: list[Listener]
    properties: dict[str, str] = field(default_factory=dict)
    files: dict[str, str | bytes] = field(default_factory=dict)
    java_options: str = ""
    admins: list[str] = field(default_factory=list)
    # By default it has PLAIN with the users `node`, `admin` and `ann`.
    controller: Listener | None = None

    def rows(self) -> list[Row]:
        return [row for listener in [*self.listeners, self.controller] if listener for row in listener.rows]


def with_tls(*trusted: pki.Certificate, demand: str = "required") -> dict[str, str]:
    """The properties of a listener that trusts these."""
    key, chain = pki.NODE.key_store().split("-----BEGIN CERTIFICATE", 1)
    return {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.key": key,
        "ssl.keystore.certificate.chain": "-----BEGIN CERTIFICATE" + chain,
        "ssl.truststore.type": "PEM",
        "ssl.truststore.certificates": "".join(it.pem() for it in trusted),
        "ssl.client.auth": demand,
    }


def with_plain(options: str = 'user_admin="right" user_ann="right"') -> dict[str, str]:
    return {"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": f"{PLAIN} required {options};"}


def shows(name: str, leaf: pki.Certificate | None, *chain: pki.Certificate, stricter: str = "") -> Row:
    """A client with this certificate, and with these behind it, or else with its intermediate authorities."""
    store = leaf.key_store([leaf, *chain] if chain else None) if leaf else None
    return Row(name, lambda connection: connection.encrypt(store), stricter)


def types(name: str, user: str, password: str, stricter: str = "") -> Row:
    """A client of PLAIN."""
    return Row(name, lambda connection: connection.plain(user, password), stricter)
