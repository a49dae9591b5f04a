"""The rows for tokens."""

import base64
import hmac
import json
import time
from collections.abc import Callable
from typing import Any

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils
from pki import rsa_key
from table import BEARER, HERE, Listener, Node, Row
from wire import Connection

KEYS: dict[str, Any] = {
    "first": rsa_key(2048),
    "second": rsa_key(2048),
    "short": rsa_key(1024),
    "p256": ec.generate_private_key(ec.SECP256R1()),
    "p521": ec.generate_private_key(ec.SECP521R1()),
}
HANDLER = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
URL = f"file://{HERE}/keys.json"
ISSUER, AUDIENCE = "sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.expected.audience"
TIMES = ("exp", "iat", "nbf")


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def published(key: Any, **fields: Any) -> dict[str, Any]:
    numbers = key.public_key().public_numbers()
    size = (key.key_size + 7) // 8
    if isinstance(key, rsa.RSAPrivateKey):
        return {"kty": "RSA", "n": encoded(numbers.n.to_bytes(size)), "e": "AQAB", **fields}
    point = {"x": encoded(numbers.x.to_bytes(size)), "y": encoded(numbers.y.to_bytes(size))}
    return {"kty": "EC", "crv": f"P-{key.key_size}", **point, **fields}


def key_set() -> str:
    keys = [published(key, kid=name, x5t="print") for name, key in KEYS.items()]
    keys.append(published(KEYS["second"], kid="enc", use="enc"))
    keys.append(published(KEYS["second"], kid="wrap", key_ops=["wrapKey"]))
    keys.append(published(KEYS["second"], kid="rs256", alg="RS256"))
    keys.append({"kty": "oct", "kid": "shared", "k": encoded(b"k" * 32)})
    return json.dumps({"keys": keys})


def signature(algorithm: str, key: Any, text: bytes) -> bytes:
    if algorithm.lower() == "none":
        return b""
    digest = hashes.SHA512() if algorithm.endswith("512") else hashes.SHA256()
    if algorithm.startswith("HS"):
        return hmac.digest(key, text, "sha256")
    if algorithm.startswith("ES"):
        numbers = utils.decode_dss_signature(key.sign(text, ec.ECDSA(digest)))
        return b"".join(number.to_bytes((key.key_size + 7) // 8) for number in numbers)
    if algorithm.startswith("PS"):
        return key.sign(text, padding.PSS(padding.MGF1(digest), digest.digest_size), digest)
    return key.sign(text, padding.PKCS1v15(), digest)


def token(header: dict[str, Any] | None = None, key: Any = None, raw: str = "", **changes: Any) -> str:
    """None takes a field away. Whole numbers for times count from now. `raw` is put at the end of the claims."""
    header = {"alg": "RS256", "kid": "first"} | (header or {})
    claims: dict[str, Any] = {"sub": "admin", "iss": "ours", "aud": "kafka", "iat": -300, "exp": 300} | changes
    for claim in TIMES:
        if isinstance(claims.get(claim), int):
            claims[claim] += int(time.time())
    head, body = (json.dumps({name: it for name, it in part.items() if it is not None}) for part in (header, claims))
    text = f"{encoded(head.encode())}.{encoded((body[:-1] + raw + '}').encode())}"
    return f"{text}.{encoded(signature(header['alg'], key or KEYS[header['kid']], text.encode()))}"


def message(text: str, acts_as: str = "", more: str = "") -> str:
    return f"n,{acts_as},\x01auth=Bearer {text}\x01{more}\x01"


def sends(name: str, make: Callable[[], str]) -> Row:
    return Row(name, lambda it: it.bearer(make()))


def has(name: str, header: dict[str, Any] | None = None, key: Any = None, stricter: str = "", **changes: Any) -> Row:
    return Row(name, lambda it: it.bearer(message(token(header, key, **changes))), stricter)


def claims() -> list[Row]:
    return [
        has("right"),
        has("another user", sub="ann"),
        has("expired", exp=-120),
        has("expired within the skew", exp=-5),
        has("no exp", exp=None),
        has("exp as a text", exp="9999999999"),
        has("exp beyond all times", exp=1e30),
        has("no iat", iat=None),
        has("iat before 1970", iat=-5.0),
        has("iat in the future", iat=120),
        has("iat after exp", iat=600),
        has("not yet valid", nbf=120),
        has("not yet valid within the skew", nbf=10),
        has("nbf as a text", nbf="0"),
        has("another issuer", iss="theirs"),
        has("the issuer in a list", iss=["ours"]),
        has("no issuer", iss=None),
        has("another audience", aud="payroll"),
        has("the audience in another case", aud="KAFKA"),
        has("the audience among others", aud=["payroll", "kafka"]),
        has("the audience beside a number", aud=["kafka", 7]),
        has("an empty list of audiences", aud=[]),
        has("no audience", aud=None),
        has("no subject", sub=None),
        has("empty subject", sub=""),
        has("blank subject", sub=" "),
        has("a number as subject", sub=7),
        has("a blank behind the subject", sub="admin "),
        has("a no-break space behind the subject", sub="admin\u00a0"),
        has("the subject twice", sub="ann", raw=', "sub": "admin"'),
        has("a number as jti", jti=7),
        has("scopes", scope=["read", "write"]),
        has("empty scope", scope=""),
        has("a scope twice", scope=["read", "read"]),
        has("a number among the scopes", scope=["read", 7]),
    ]


def signatures() -> list[Row]:
    first, second = KEYS["first"], KEYS["second"]

    def with_other_claims() -> str:
        head, _, proof = token(sub="ann").split(".")
        return message(f"{head}.{token().split('.')[1]}.{proof}")

    return [
        has("PS256", {"alg": "PS256"}),
        has("ES256", {"alg": "ES256", "kid": "p256"}),
        has("ES512", {"alg": "ES512", "kid": "p521"}),
        has("ES512 by another key", {"alg": "ES512", "kid": "p521"}, ec.generate_private_key(ec.SECP521R1())),
        has("ES512 by a key of P-256", {"alg": "ES512", "kid": "p256"}),
        has("by another key", key=second),
        has("by an unknown key", {"kid": "third"}, first),
        has("by a key of 1024 bits", {"kid": "short"}),
        has("by a key for encryption", {"kid": "enc"}, second),
        has("by a key for wrapping", {"kid": "wrap"}, second),
        has("by a key for another algorithm", {"kid": "rs256", "alg": "RS512"}, second, "has not published"),
        has("by its own key in the header", {"kid": None, "jwk": published(second)}, second),
        has("no kid, by the first key", {"kid": None}, first),
        has("no kid, by the second key", {"kid": None}, second),
        has("another thumbprint", {"x5t": "other"}),
        has("alg none", {"alg": "none"}),
        has("alg None", {"alg": "None"}),
        has("HS256 with the public key", {"alg": "HS256"}, published(first)["n"].encode()),
        has("HS256 with a published secret", {"alg": "HS256", "kid": "shared"}, b"k" * 32, "is not signed by"),
        has("unknown critical header", {"crit": ["x"], "x": 1}),
        has("says that it is nested", {"cty": "JWT"}),
        sends("no signature", lambda: message(token().rsplit(".", 1)[0] + ".")),
        sends("two parts", lambda: message(token().rsplit(".", 1)[0])),
        sends("other claims than were signed", with_other_claims),
    ]


def messages() -> list[Row]:
    def outlasts(connection: Connection) -> None:
        connection.bearer(message(token(exp=2)))
        time.sleep(2.5)

    def renews(first: dict[str, Any], second: dict[str, Any]) -> Callable[[Connection], None]:
        def attempt(connection: Connection) -> None:
            connection.bearer(message(token(**first)))
            connection.bearer(message(token(**second)))

        return attempt

    return [
        sends("empty token", lambda: message("")),
        sends("opaque token", lambda: message("opaque")),
        sends("a placeholder as token", lambda: message("${TOKEN}")),
        sends("another scheme", lambda: message(token()).replace("Bearer", "Basic")),
        sends("acts as itself", lambda: message(token(sub="ann"), "a=ann")),
        sends("acts as another", lambda: message(token(sub="ann"), "a=admin")),
        sends("an extension", lambda: message(token(), more="pool=a-1\x01")),
        sends("an extension with a digit in its name", lambda: message(token(), more="pool1=a\x01")),
        sends("an extension without a value", lambda: message(token(), more="pool=\x01")),
        sends("a wrong token behind the right one", lambda: message(token(), more="auth=Bearer a.b.c\x01")),
        Row("after the token's end", outlasts),
        Row("renewed", renews({}, {})),
        Row("renewed as another user", renews({"sub": "ann"}, {})),
        Row("renewed with an expired token", renews({}, {"exp": -120})),
    ]


def listener(properties: dict[str, str], rows: list[Row], options: str = "") -> Listener:
    module = {"sasl.enabled.mechanisms": "OAUTHBEARER", "oauthbearer.sasl.jaas.config": f"{BEARER} required {options};"}
    return Listener("SASL_PLAINTEXT", module | properties, rows)


def nodes() -> list[Node]:
    signed = {"oauthbearer.sasl.server.callback.handler.class": HANDLER, "sasl.oauthbearer.jwks.endpoint.url": URL}
    whole = signed | {ISSUER: "ours", AUDIENCE: "kafka,brokers"}
    unsigned, none = {"wavetank.oauthbearer.unsigned.enable": "true"}, {"alg": "none"}
    demands = 'unsecuredValidatorRequiredScope="write" unsecuredValidatorPrincipalClaimName="user"'
    demands += ' unsecuredLoginStringClaim_sub="node"'
    empty: dict[str, str | bytes] = {"keys.json": '{"keys": []}'}
    allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={URL}"
    return [
        Node("token", [
            listener(whole, claims() + signatures() + messages()),
            listener(signed, [
                has("nothing expected, an audience", aud="payroll"),
                has("nothing expected, a list of audiences", aud=["payroll"]),
                has("nothing expected, an empty audience", aud=""),
                has("nothing expected, an empty list of audiences", aud=[]),
                has("nothing expected, no audience", aud=None, iss="theirs"),
                has("nothing expected, a number as issuer", aud=None, iss=7),
            ]),
            listener(signed | {ISSUER: "", AUDIENCE: ""}, [has("empty values expected, an audience")]),
            listener(whole | {"oauthbearer." + AUDIENCE: "own"}, [
                has("the mechanism's own audience", aud="own"),
                has("the listener's audience beside it"),
            ]),
            listener(whole | {"sasl.oauthbearer.sub.claim.name": "user", "sasl.oauthbearer.clock.skew.seconds": "0"}, [
                has("another claim for the user", sub="ann", user="admin"),
                has("another claim for the user, absent"),
                has("another claim for the user, a number as sub", sub=7, user="admin"),
                has("no skew, not yet valid", user="admin", nbf=20),
            ]),
            listener(unsigned, [
                has("unsigned", none),
                has("unsigned, expired", none, exp=-120),
                has("unsigned, no exp", none, exp=None),
                has("unsigned, iat in the future", none, iat=20),
                has("unsigned, no subject", none, sub=None),
                has("signed, where tokens are unsigned"),
            ]),
            listener(unsigned, [
                has("unsigned, the required scope", none, sub="ann", user="admin", scope=["read", "write"]),
                has("unsigned, another scope", none, user="admin", scope="read"),
                has("unsigned, without the claim for the user", none, scope="write"),
            ], demands),
        ], files={"keys.json": key_set()}, java_options=allowed),
        Node("empty claim for the user", [listener(whole | {"sasl.oauthbearer.sub.claim.name": ""}, [has("right")])],
             files={"keys.json": key_set()}, java_options=allowed),
        Node("token, no keys", [listener({}, [has("unsigned", none, stricter="anybody could forge a token")])]),
        Node("token, empty keys", [listener(whole, [has("right")])], files=empty, java_options=allowed),
    ]  # fmt: skip
