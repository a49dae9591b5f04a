"""The rows for PLAIN, SCRAM, JAAS, the order of a login, and re-authentication."""

import time
from collections.abc import Callable

import pki
from table import HERE, PLAIN, SCRAM, Listener, Node, Row, types, with_plain, with_tls
from wire import Connection

Step = Callable[[Connection], object]

WITH_SCRAM = {
    "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
    "scram-sha-256.sasl.jaas.config": f"{SCRAM} required;",
    "scram-sha-512.sasl.jaas.config": f"{SCRAM} required;",
}
FIRST = "n,,n=admin,r=abc"
JAAS_FILE = "-Djava.security.auth.login.config="


def steps(name: str, *all_steps: Step, stricter: str = "") -> Row:
    def attempt(connection: Connection) -> None:
        for step in all_steps:
            step(connection)

    return Row(name, attempt, stricter)


def plain(user: str = "admin", password: str = "right") -> Step:
    return lambda it: it.plain(user, password)


def handshake(mechanism: str, version: int = 1) -> Step:
    return lambda it: it.handshake(mechanism, version)


def says(message: str) -> Step:
    return lambda it: it.authenticate(message)


IN_BARE_FRAMES: list[Step] = [handshake("PLAIN", 0), lambda it: it.exchange(b"\0admin\0right")]


def of_plain() -> Listener:
    options = 'username="node" password="own" user_admin="right" user_ann="hers" user_bob="" user_eve="${word}"'
    return Listener("SASL_PLAINTEXT", with_plain(options), [
        types("right", "admin", "right"),
        types("another user", "ann", "hers"),
        types("wrong password", "admin", "wrong"),
        types("another user's password", "admin", "hers"),
        types("the beginning of the password", "admin", "righ"),
        types("a blank behind the password", "admin", "right "),
        types("the password in another case", "admin", "RIGHT"),
        types("the user in another case", "ADMIN", "right"),
        types("empty password", "admin", ""),
        types("empty password of a user who has that", "bob", ""),
        types("empty user", "", "right"),
        types("unknown user", "nobody", "right"),
        types("the node's own login", "node", "own"),
        types("an option's name as user", "user_admin", "right"),
        types("a fourth part", "admin", "right\0more"),
        types("what only looks like a placeholder in a property", "eve", "${word}"),
        Row("acts as itself", lambda it: it.plain("ann", "hers", "ann")),
        Row("acts as another", lambda it: it.plain("ann", "hers", "admin")),
        steps("no login"),
        steps("only the handshake", handshake("PLAIN")),
        steps("no handshake", says("\0admin\0right")),
        steps("empty message", handshake("PLAIN"), says("")),
        steps("two parts", handshake("PLAIN"), says("admin\0right")),
        steps("the handshake twice", handshake("PLAIN"), plain()),
        steps("the mechanism in another case", handshake("plain"), says("\0admin\0right")),
        steps("a mechanism that is not enabled", lambda it: it.scram(FIRST, "right")),
        steps("bare frames, right", *IN_BARE_FRAMES),
        steps("bare frames, wrong", handshake("PLAIN", 0), lambda it: it.exchange(b"\0admin\0wrong")),
        steps("a second login as another user", plain("ann", "hers"), plain()),
    ])  # fmt: skip


def of_scram() -> Listener:
    def begins(name: str, first: str, password: str = "right") -> Row:
        return Row(name, lambda it: it.scram(first, password))

    def ends(name: str, last: Callable[[str], str], password: str = "right", lenient: str = "") -> Row:
        return Row(name, lambda it: it.scram(FIRST, password, last=last), lenient=lenient)

    return Listener("SASL_PLAINTEXT", WITH_SCRAM, [
        begins("right", FIRST),
        begins("another user", "n,,n=ann,r=abc"),
        begins("wrong password", FIRST, "wrong"),
        begins("empty password", FIRST, ""),
        begins("unknown user", "n,,n=nobody,r=abc"),
        begins("empty user", "n,,n=,r=abc"),
        begins("a user beyond ASCII", "n,,n=jörg,r=abc"),
        begins("empty nonce", "n,,n=admin,r="),
        begins("a nonce with a blank", "n,,n=admin,r=a c"),
        begins("acts as another", "n,a=admin,n=ann,r=abc"),
        begins("channel binding", "p=tls-unique,,n=admin,r=abc"),
        begins("could bind the channel", "y,,n=admin,r=abc"),
        begins("an extension", FIRST + ",x=y"),
        begins("an extension without a value", FIRST + ",x"),
        begins("as a delegation token", FIRST + ",tokenauth=true"),
        begins("as a delegation token, in another case", FIRST + ",tokenauth=TRUE"),
        Row("a hash for which the user has no password", lambda it: it.scram(FIRST, "right", 512)),
        Row("empty proof", lambda it: it.scram(FIRST, "right", proof=lambda _: b"")),
        Row("half of the proof", lambda it: it.scram(FIRST, "right", proof=lambda right: right[:16])),
        Row("more than the proof", lambda it: it.scram(FIRST, "right", proof=lambda right: right + b"\0")),
        ends("another nonce", lambda nonce: "c=biws,r=abc"),
        ends("something before the nonce", lambda nonce: f"c=biws,r=x{nonce}"),
        ends("an extension in the last message", lambda nonce: f"c=biws,r={nonce},x=y"),
        ends("the nonce of old librdkafka", lambda nonce: f"c=biws,r=abc{nonce}", lenient="librdkafka before 2.6.1"),
        ends("the nonce of old librdkafka, wrong password", lambda nonce: f"c=biws,r=abc{nonce}", "wrong"),
        steps("only the first message", handshake("SCRAM-SHA-256"), says(FIRST)),
    ])  # fmt: skip


def over_tls() -> Node:
    def tls(leaf: pki.Certificate | None) -> Step:
        return lambda it: it.encrypt(leaf.key_store() if leaf else None)

    admin = pki.issue("admin", pki.ROOT)
    common = {key: value for key, value in with_tls(pki.ROOT).items() if key != "ssl.client.auth"}
    return Node("SASL_SSL", [
        Listener("SASL_SSL", with_plain() | with_tls(pki.ROOT), [
            steps("certificate and password", tls(admin), plain()),
            steps("the admin's certificate and another's password", tls(admin), plain("ann")),
            steps("only the certificate", tls(admin)),
            steps("only the password", tls(None), plain()),
            steps("a wrong certificate and the password", tls(pki.issue("admin", None)), plain()),
        ]),
        Listener("SASL_SSL", with_plain() | common, [
            steps("only the password, where the demand has no prefix", tls(None), plain()),
        ]),
        Listener("SSL", common, [steps("no certificate, where the demand has no prefix", tls(None))]),
    ], {"ssl.client.auth": "required"})  # fmt: skip


def of_sessions() -> Node:
    def waits(_: Connection) -> None:
        time.sleep(3.2)

    both = with_plain() | WITH_SCRAM | {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256"}
    return Node("session", [
        Listener("SASL_PLAINTEXT", both | {"connections.max.reauth.ms": "3000"}, [
            steps("after its end", plain(), waits),
            steps("renewed after its end", plain(), waits, plain()),
            steps("renewed before its end", plain(), plain()),
            steps("renewed twice at once", plain(), plain(), plain()),
            steps("renewed with a wrong password", plain(), plain("admin", "wrong")),
            steps("renewed as another user", plain("ann"), plain()),
            steps("renewed with another mechanism", plain(), lambda it: it.scram(FIRST, "right")),
            steps("renewed by half", plain(), waits, handshake("PLAIN")),
            steps("renewed in bare frames", plain(), waits, *IN_BARE_FRAMES, stricter="its SASL session expired"),
        ]),
        Listener("SASL_PLAINTEXT", both | {"plain.connections.max.reauth.ms": "3000"}, [
            steps("after the end for its mechanism", plain(), waits),
            steps("after the end for another mechanism", lambda it: it.scram(FIRST, "right"), waits),
        ]),
    ])  # fmt: skip


def with_file(name: str, text: str, *listeners: list[Row], options: str = "", file: str = f"{HERE}/jaas.conf") -> Node:
    """The listeners are L0, L1 and so on."""
    served = [Listener("SASL_PLAINTEXT", {"sasl.enabled.mechanisms": "PLAIN"}, rows) for rows in listeners]
    return Node(name, served, files={"jaas.conf": text}, java_options=f"{JAAS_FILE}{file} {options}")


def section(options: str, name: str = "KafkaServer") -> str:
    return f"{name} {{ {PLAIN} required {options}; }};\n"


def of_files() -> list[Node]:
    sections = (
        f'KafkaServer {{ {PLAIN} required user_admin="${{word}}" user_ann="a${{word}}b" // user_bob="right"\n'
        f' /* user_eve="right" */ user_kim="${{{{word}}}}!"; {SCRAM} required user_sam="right";\n'
        f' {PLAIN} required user_admin="second" user_joe="right"; }};\n'
        + section('user_admin="own"', "l1.KafkaServer")
        + f"l2.KafkaServer {{ {SCRAM} required; }};\nl3.KafkaServer {{ }};\n"
        + section('user_admin="client"', "KafkaClient")
    )
    common = [
        types("a placeholder's value", "admin", "right"),
        types("a placeholder's text", "admin", "${word}"),
        types("an earlier value of the placeholder", "admin", "earlier"),
        types("a placeholder within a text", "ann", "arightb"),
        types("double braces", "kim", "${{word}}!"),
        types("a user behind //", "bob", "right"),
        types("a user in a comment", "eve", "right"),
        types("a user of another module", "sam", "right"),
        types("a user of the second entry", "joe", "right"),
        types("the password of the second entry", "admin", "second"),
        types("a user of the clients' section", "admin", "client"),
    ]
    own = [types("a listener's own section", "admin", "own"), types("the common section beside it", "joe", "right")]
    right = [types("right", "admin", "right")]
    provided = {
        "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
    }
    placeholder = f"${{file:{HERE}/words:admin}}"
    return [
        with_file(
            "JAAS file",
            sections,
            common,
            own,
            [types("a section without PLAIN", "joe", "right")],
            [types("an empty section", "joe", "right")],
            options="-Dword=earlier -Dword=right",
        ),
        with_file("JAAS, no value", section('user_admin="${word}"'), [types("the text", "admin", "${word}")]),
        with_file(
            "JAAS, empty value",
            section('user_admin="${word}"'),
            [types("the text", "admin", "${word}")],
            options="-Dword=",
        ),
        with_file("JAAS, provider", section('user_admin="${env:HOME}"'), [types("the text", "admin", "${env:HOME}")]),
        with_file("JAAS, a section twice", section('user_ann="right"') + section('user_admin="right"'), right),
        with_file("JAAS, no section", section('user_admin="right"', "KafkaClient"), right),
        with_file("JAAS by URL", section('user_admin="right"'), right, file=f"=file://{HERE}/jaas.conf"),
        Node(
            "JAAS property",
            [
                Listener(
                    "SASL_PLAINTEXT",
                    with_plain(f'user_admin="{placeholder}"'),
                    [*right, types("the text", "admin", "${file:words:admin}")],
                )
            ],
            provided,
            {"words": "admin=right\n"},
        ),
        Node(
            "JAAS property, no provider",
            [
                Listener(
                    "SASL_PLAINTEXT",
                    with_plain('user_admin="${env:WORD}"'),
                    [types("the text", "admin", "${env:WORD}", "placeholder")],
                )
            ],
        ),
        Node(
            "a handler in Kafka's package",
            [
                Listener(
                    "SASL_PLAINTEXT",
                    with_plain() | {"plain.sasl.server.callback.handler.class": PLAIN + "ByLdap"},
                    right,
                )
            ],
        ),
    ]


def nodes() -> list[Node]:
    endless = Listener("SASL_PLAINTEXT", with_plain() | {"connections.max.reauth.ms": ""}, [steps("right", plain())])
    return [
        Node("PLAIN", [of_plain()]),
        Node("SCRAM", [of_scram()]),
        over_tls(),
        of_sessions(),
        Node("empty end of sessions", [endless], {"connections.max.reauth.ms": "3000"}),
        *of_files(),
    ]
