"""The rows for servers' certificates. Here the client is tried, and a user is a server that it sends a request to."""

import select
import socket
import ssl
from collections.abc import Callable
from dataclasses import dataclass, field

from pki import (
    ANY,
    BMP,
    CLIENT,
    ENCIPHERMENT,
    NO_AUTHORITY,
    ROOT,
    Certificate,
    alternative,
    attribute,
    authority,
    dns,
    ip,
    issue,
    key_usage,
    name,
    netscape_type,
    permits,
    purposes,
    uri,
)
from wire import REFUSED, USER, tls_context

LOCAL = alternative(dns("localhost"))


@dataclass
class Server:
    name: str
    leaf: Certificate
    trusted: Certificate = field(default_factory=lambda: ROOT)
    host: str = "localhost"
    checks_host: bool = True
    stricter: str = ""

    def client_properties(self) -> dict[str, str]:
        return {
            "security.protocol": "SSL",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.certificates": self.trusted.pem(),
            "ssl.endpoint.identification.algorithm": "https" if self.checks_host else "",
        }

    def outcome(self, connect: Callable[[str], None]) -> str:
        """`connect` starts a client for an address."""
        context = tls_context(ssl.PROTOCOL_TLS_SERVER, self.leaf.key_store())
        with socket.create_server(("127.0.0.1", 0)) as listener:
            connect(f"{self.host}:{listener.getsockname()[1]}")
            with first_speaker(listener) as plain:
                try:
                    with context.wrap_socket(plain, server_side=True) as encrypted:
                        return USER if encrypted.recv(1) else REFUSED
                except (ssl.SSLError, ConnectionError):
                    return REFUSED


def first_speaker(listener: socket.socket) -> socket.socket:
    """The first connection that sends something. A client may open another one to see whether the port is open."""
    watched = [listener]
    while ready := select.select(watched, [], [], 30)[0]:
        if ready[0] is listener:
            watched.append(listener.accept()[0])
        elif ready[0].recv(1, socket.MSG_PEEK):
            ready[0].settimeout(30)
            return ready[0]
        else:
            watched.remove(ready[0])
    raise TimeoutError("the client has not begun a handshake")


def servers() -> list[Server]:
    pinned = issue("other", None, NO_AUTHORITY, alternative(dns("other.example")))
    own = issue("node", None, LOCAL)
    expired = issue("node", None, LOCAL, days=(-4, -2))
    narrow = issue("middle", ROOT, authority(), permits(dns("shop.example")))
    return [
        Server("right", issue("node", ROOT, LOCAL)),
        Server("expired", issue("node", ROOT, LOCAL, days=(-4, -2))),
        Server("not yet valid", issue("node", ROOT, LOCAL, days=(2, 4))),
        Server("signed by itself", own),
        Server("signed by itself, no check of the host", own, checks_host=False),
        Server("pinned", own, own),
        Server("pinned and expired", expired, expired, stricter="renew it"),
        Server("pinned for another host", pinned, pinned),
        Server("by a pinned server", issue("node", pinned, LOCAL), pinned),
        Server("by a pinned server, version 1", issue("localhost", pinned), pinned),
        Server("by a client", issue("node", issue("ann", ROOT, NO_AUTHORITY), LOCAL)),
        Server("version 1, by an intermediate", issue("localhost", issue("middle", ROOT, authority()))),
        Server("for clients only", issue("node", ROOT, LOCAL, purposes(CLIENT))),
        Server("for any purpose", issue("node", ROOT, LOCAL, purposes(ANY))),
        Server("key for encipherment only", issue("node", ROOT, LOCAL, key_usage(ENCIPHERMENT))),
        Server("nsCertType client", issue("node", ROOT, LOCAL, netscape_type(0x80))),
        Server("is an authority itself", issue("node", ROOT, LOCAL, authority())),
        Server("another host", issue("node", ROOT, alternative(dns("other.example")))),
        Server(
            "another host, no check of the host", issue("node", ROOT, alternative(dns("a.example"))), checks_host=False
        ),
        Server("the host in another case", issue("node", ROOT, alternative(dns("LOCALHOST")))),
        Server("a wildcard alone", issue("node", ROOT, alternative(dns("*")))),
        Server("the host in the CN", issue("localhost", ROOT, alternative(ip("192.0.2.1")))),
        Server("the host in the CN, beside another", issue("localhost", ROOT, alternative(dns("other.example")))),
        Server("the host outside of the constraints", issue("node", narrow, LOCAL)),
        Server("the host in the CN, outside of the constraints", issue("localhost", narrow, NO_AUTHORITY)),
        Server("the host in a BMPString", issue(name(attribute("CN", "localhost", BMP)), ROOT)),
        Server("the host in the second CN", issue(name(attribute("CN", "a") + attribute("CN", "localhost")), ROOT)),
        Server("the host beside a malformed URI", issue("node", ROOT, alternative(dns("localhost"), uri("a b")))),
        Server("the address", issue("node", ROOT, alternative(ip("127.0.0.1"))), host="127.0.0.1"),
        Server("another address", issue("node", ROOT, alternative(ip("192.0.2.1"))), host="127.0.0.1"),
        Server("the address in the CN", issue("127.0.0.1", ROOT, NO_AUTHORITY), host="127.0.0.1"),
    ]
