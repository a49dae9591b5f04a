//! Why a listener refuses a token.

/// It quotes nothing of the token.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidToken {
    #[error("the token is not a JWT")]
    NotJwt,
    #[error("the token's header has `crit`, or says that it contains another token")]
    UnsupportedHeader,
    #[error("the token is signed, and this listener has no keys of its issuer")]
    NoKeys,
    #[error("the token is not signed by RSA, ECDSA or Ed25519")]
    UnsupportedAlgorithm,
    #[error("the token names a key that the issuer has not published")]
    UnknownKey,
    #[error("the token's signature is not valid, or its key has fewer than 2048 bits")]
    WrongSignature,
    #[error("a time claim of the token is not a number of seconds since 1970")]
    MalformedTime,
    #[error("the token has no `exp`")]
    NoExpiry,
    #[error("the token has no `iat`")]
    NoIssueTime,
    #[error("the token has expired")]
    Expired,
    #[error("the token is not valid yet")]
    NotYetValid,
    #[error("the token expires before its `iat` or `nbf`")]
    EndsBeforeItBegins,
    #[error("the token's `iss`, `sub` or `jti` is not a string")]
    ClaimIsNoText,
    #[error("the token is from another issuer")]
    OtherIssuer,
    #[error("the token's `aud` is neither a string nor a list of strings")]
    MalformedAudience,
    #[error("the token names an audience, and sasl.oauthbearer.expected.audience is not set")]
    UnexpectedAudience,
    #[error("the token's `aud` has none of sasl.oauthbearer.expected.audience")]
    OtherAudience,
    #[error("a scope of the token is empty, repeated, or not a string")]
    MalformedScope,
    #[error("the token lacks a scope of unsecuredValidatorRequiredScope")]
    MissingScope,
    #[error("the token has no subject")]
    NoSubject,
}
