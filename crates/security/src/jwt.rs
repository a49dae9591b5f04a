//! Signed tokens (RFC 7519), and the keys of their issuer (RFC 7517).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use protocol::Timestamp;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

/// The refusal after which the issuer's keys are worth being read again.
pub const UNKNOWN_KEY: &str = "the token names a key that the issuer has not published";

/// A JWKS.
#[derive(Clone, Debug, Default)]
pub struct KeySet(Vec<Value>);

impl KeySet {
    pub fn parse(json: &[u8]) -> Result<Self, String> {
        let json: Value = serde_json::from_slice(json).map_err(|error| format!("it is not JSON ({error})"))?;
        let signs = |key: &&Value| {
            matches!(key["kty"].as_str(), Some("RSA" | "EC" | "OKP")) && (key["use"].is_null() || key["use"] == "sig")
        };
        let keys: Vec<Value> = json["keys"].as_array().into_iter().flatten().filter(signs).cloned().collect();
        if keys.is_empty() { Err("its `keys` has no public key for signatures".to_owned()) } else { Ok(Self(keys)) }
    }
}

/// What a listener demands of a token.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Rules {
    pub issuer: Option<String>,
    /// The token must name one of them, unless there is none.
    pub audiences: Vec<String>,
    pub subject_claim: String,
    pub skew_ms: i64,
}

impl Rules {
    /// The user and the end of a valid token. Without keys, tokens are not signed.
    pub fn validate(
        &self,
        token: &str,
        keys: Option<&KeySet>,
        now: Timestamp,
    ) -> Result<(String, Timestamp), &'static str> {
        let (header, claims, signed, signature) = parts(token).ok_or("the token is not a JWT")?;
        let algorithm = header["alg"].as_str().unwrap_or_default();
        let is_authentic = match keys {
            None => algorithm == "none" && signature.is_empty(),
            Some(KeySet(keys)) => {
                let mut named =
                    keys.iter().filter(|it| header["kid"].is_null() || it["kid"] == header["kid"]).peekable();
                named.peek().ok_or(UNKNOWN_KEY)?;
                named.any(|key| verify(key, algorithm, signed.as_bytes(), &signature).is_some())
            }
        };
        let demand = |holds: bool, why| if holds { Ok(()) } else { Err(why) };
        demand(is_authentic && header["crit"].is_null(), "the token's signature is not valid")?;
        let time = |claim| millis(&claims, claim);
        let end = time("exp").ok_or("the token has no `exp`")?;
        demand(time("iat").is_some() || keys.is_none(), "the token has no `iat`")?;
        demand(now.0 - self.skew_ms < end, "the token has expired")?;
        let has_begun = time("nbf").map_or(claims["nbf"].is_null(), |begin| begin <= now.0 + self.skew_ms);
        demand(has_begun, "the token is not valid yet")?;
        demand(self.issuer.as_ref().is_none_or(|it| claims["iss"] == **it), "the token is of another issuer")?;
        let named = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
        let is_for_us =
            self.audiences.is_empty() || self.audiences.iter().any(|ours| named.iter().any(|it| it == ours));
        demand(is_for_us, "the token is for another audience")?;
        let user = claims[&self.subject_claim].as_str().map(str::trim).filter(|user| !user.is_empty());
        Ok((user.ok_or("the token has no subject")?.to_owned(), Timestamp(end)))
    }
}

/// When a token says that it ends.
pub fn expiry(token: &str) -> Option<Timestamp> {
    millis(&parts(token)?.1, "exp").map(Timestamp)
}

/// The token in the response of a token endpoint, or in a file that has only the token.
pub fn access_token(body: &[u8]) -> Option<String> {
    match serde_json::from_slice::<Value>(body) {
        Ok(json) => json["access_token"].as_str().map(str::to_owned),
        Err(_) => str::from_utf8(body).ok().map(|text| text.trim().to_owned()),
    }
}

fn millis(claims: &Value, claim: &str) -> Option<i64> {
    claims[claim].as_f64().map(|seconds| (seconds * 1e3) as i64)
}

/// Header, claims, the text that is signed, and the signature.
fn parts(token: &str) -> Option<(Value, Value, &str, Vec<u8>)> {
    let (signed, signature) = token.rsplit_once('.')?;
    let (header, claims) = signed.split_once('.')?;
    let json = |part| serde_json::from_slice(&decode(part)?).ok();
    Some((json(header)?, json(claims)?, signed, decode(signature)?))
}

fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

/// The key decides which algorithms a token may name.
fn verify(key: &Value, algorithm: &str, signed: &[u8], proof: &[u8]) -> Option<()> {
    let field = |name: &str| decode(key[name].as_str()?);
    let rsa = |parameters| {
        let number = |name| Some(field(name)?.into_iter().skip_while(|byte| *byte == 0).collect::<Vec<u8>>());
        RsaPublicKeyComponents { n: number("n")?, e: number("e")? }.verify(parameters, signed, proof).ok()
    };
    let curve = |kind: &'static dyn VerificationAlgorithm, key: Vec<u8>| {
        UnparsedPublicKey::new(kind, key).verify(signed, proof).ok()
    };
    let point = || Some([vec![4], field("x")?, field("y")?].concat());
    match (key["crv"].as_str().or(key["kty"].as_str())?, algorithm) {
        _ if !key["alg"].is_null() && key["alg"] != algorithm => None,
        ("RSA", "RS256") => rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        ("RSA", "RS384") => rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        ("RSA", "RS512") => rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        ("RSA", "PS256") => rsa(&signature::RSA_PSS_2048_8192_SHA256),
        ("RSA", "PS384") => rsa(&signature::RSA_PSS_2048_8192_SHA384),
        ("RSA", "PS512") => rsa(&signature::RSA_PSS_2048_8192_SHA512),
        ("P-256", "ES256") => curve(&signature::ECDSA_P256_SHA256_FIXED, point()?),
        ("P-384", "ES384") => curve(&signature::ECDSA_P384_SHA384_FIXED, point()?),
        ("Ed25519", "EdDSA") => curve(&signature::ED25519, field("x")?),
        _ => None,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use ring::signature::{Ed25519KeyPair, KeyPair as _};
    use serde_json::json;

    use super::*;

    fn key(seed: u8) -> Ed25519KeyPair {
        Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
    }

    pub fn keys() -> KeySet {
        KeySet(vec![
            json!({"kty": "OKP", "crv": "Ed25519", "kid": "a", "x": URL_SAFE_NO_PAD.encode(key(1).public_key())}),
        ])
    }

    pub fn rules() -> Rules {
        Rules { issuer: Some("i".into()), audiences: vec!["b".into()], subject_claim: "sub".into(), skew_ms: 30_000 }
    }

    pub fn token(seed: u8, field: &str, value: Value) -> String {
        let mut parts =
            [json!({"alg": "EdDSA"}), json!({"sub": "ann", "iss": "i", "aud": ["a", "b"], "iat": 0, "exp": 200})];
        parts.iter_mut().for_each(|part| part[field] = value.clone());
        let text = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        format!("{text}.{}", URL_SAFE_NO_PAD.encode(key(seed).sign(text.as_bytes())))
    }

    #[test]
    fn each_demand_is_made() {
        let judge = |token: &str| rules().validate(token, Some(&keys()), Timestamp(100_000));
        for (field, good, bad) in [
            ("exp", json!(71), json!(70)),
            ("exp", json!(1e30), json!(null)),
            ("nbf", json!(130), json!(131)),
            ("iat", json!(5), json!(null)),
            ("aud", json!("b"), json!(null)),
            ("iss", json!("i"), json!("j")),
            ("sub", json!("ann"), json!(" ")),
            ("kid", json!("a"), json!("b")),
            ("alg", json!("EdDSA"), json!("HS256")),
        ] {
            assert_eq!(judge(&token(1, field, good)).unwrap().0, "ann", "{field}");
            assert!(judge(&token(1, field, bad)).is_err(), "{field}");
        }
        assert!(judge(&token(2, "kid", json!("a"))).is_err());
        let unsigned = token(1, "alg", json!("none")).trim_end_matches(|it| it != '.').to_owned();
        assert!(judge(&unsigned).is_err() && rules().validate(&unsigned, None, Timestamp(0)).is_ok());
    }
}
