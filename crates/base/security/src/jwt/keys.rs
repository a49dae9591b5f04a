//! The keys of the tokens' issuer (RFC 7517).

use ring::digest::SHA512;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

use super::invalid::InvalidToken;
use super::token::{Token, decode};
use crate::nist_p521::{self, Encoding};

/// A JWKS.
#[derive(Clone, Debug, Default)]
pub struct KeySet(Vec<Value>);

/// Why a text is no JWKS.
#[derive(Debug, thiserror::Error)]
pub enum KeySetError {
    #[error("it is not JSON ({0})")]
    NotJson(serde_json::Error),
    #[error("its `keys` has no public key for signatures")]
    NoKey,
}

/// How a token is signed.
#[derive(Clone, Copy)]
enum Method {
    Rsa(&'static RsaParameters),
    /// With the name of the curve.
    Ecdsa(&'static str, &'static dyn VerificationAlgorithm),
    EcdsaP521,
    Ed25519,
}

impl KeySet {
    pub fn parse(json: &[u8]) -> Result<Self, KeySetError> {
        let json: Value = serde_json::from_slice(json).map_err(KeySetError::NotJson)?;
        let mut keys = json["keys"].as_array().cloned().unwrap_or_default();
        keys.retain(is_for_signatures);
        if keys.is_empty() { Err(KeySetError::NoKey) } else { Ok(Self(keys)) }
    }

    /// As in Kafka, only the first key that fits the token's header is tried.
    pub(super) fn verify(&self, token: &Token<'_>) -> Result<(), InvalidToken> {
        let Token { header, signed, signature, .. } = token;
        let method = header["alg"].as_str().and_then(Method::named);
        let method = method.ok_or(InvalidToken::UnsupportedAlgorithm)?;
        let fits = |key: &&Value| {
            let agrees = |field: &str| key[field].is_null() || header[field].is_null() || key[field] == header[field];
            let is_named = header["kid"].is_null() || key["kid"] == header["kid"];
            is_named && method.takes(key) && ["alg", "x5t", "x5t#S256"].into_iter().all(agrees)
        };
        let key = self.0.iter().find(fits).ok_or(InvalidToken::UnknownKey)?;
        if method.has_signed(key, signed.as_bytes(), signature) { Ok(()) } else { Err(InvalidToken::WrongSignature) }
    }
}

fn is_for_signatures(key: &Value) -> bool {
    let may_verify = match &key["key_ops"] {
        Value::Array(operations) => operations.iter().any(|it| it == "verify"),
        other => other.is_null(),
    };
    matches!(key["kty"].as_str(), Some("RSA" | "EC" | "OKP"))
        && (key["use"].is_null() || key["use"] == "sig")
        && may_verify
}

impl Method {
    fn named(algorithm: &str) -> Option<Self> {
        Some(match algorithm {
            "RS256" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Self::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Self::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Self::Ecdsa("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Self::Ecdsa("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "ES512" => Self::EcdsaP521,
            "EdDSA" => Self::Ed25519,
            _ => return None,
        })
    }

    fn takes(self, key: &Value) -> bool {
        match self {
            Self::Rsa(_) => key["kty"] == "RSA",
            Self::Ecdsa(curve, _) => key["kty"] == "EC" && key["crv"] == curve,
            Self::EcdsaP521 => key["kty"] == "EC" && key["crv"] == "P-521",
            Self::Ed25519 => key["kty"] == "OKP" && key["crv"] == "Ed25519",
        }
    }

    fn has_signed(self, key: &Value, signed: &[u8], proof: &[u8]) -> bool {
        let field = |name: &str| key[name].as_str().and_then(decode).unwrap_or_default();
        let number = |name: &str| Vec::from_iter(field(name).into_iter().skip_while(|byte| *byte == 0));
        let point = || [vec![4], field("x"), field("y")].concat();
        match self {
            Self::Rsa(parameters) => {
                RsaPublicKeyComponents { n: number("n"), e: number("e") }.verify(parameters, signed, proof).is_ok()
            }
            Self::Ecdsa(_, algorithm) => UnparsedPublicKey::new(algorithm, point()).verify(signed, proof).is_ok(),
            Self::EcdsaP521 => nist_p521::has_signed(&point(), &SHA512, signed, Encoding::Fixed(proof)),
            Self::Ed25519 => UnparsedPublicKey::new(&signature::ED25519, field("x")).verify(signed, proof).is_ok(),
        }
    }
}
