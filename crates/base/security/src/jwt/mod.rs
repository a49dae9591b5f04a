//! Signed tokens (RFC 7519), and what a listener demands of them.
//!
//! `jsonwebtoken` 12 does not behave like Kafka: it cannot parse a header with the algorithm `ES512` or `none`, and it
//! takes the last value of a repeated claim, where Kafka refuses the token. It also has no provider for `ring`.

mod invalid;
mod issued;
mod keys;
mod token;

use collections::SortedSet;
use protocol::Timestamp;

pub use invalid::InvalidToken;
pub use issued::{Issued, IssuedError};
pub use keys::{KeySet, KeySetError};
use token::Token;

/// What a listener demands of a token.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    pub issuer: Option<String>,
    /// The token must name one of them. If there is none, a signed token must name none.
    pub audiences: Vec<String>,
    pub subject_claim: String,
    pub scope_claim: String,
    /// The token must have all of them.
    pub scopes: Vec<String>,
    pub skew_ms: i64,
}

impl Rules {
    /// The user and the end of a valid token. Without keys, tokens are not signed.
    pub fn validate(
        &self,
        token: &str,
        keys: Option<&KeySet>,
        now: Timestamp,
    ) -> Result<(String, Timestamp), InvalidToken> {
        let token = Token::parse(token).ok_or(InvalidToken::NotJwt)?;
        let is_nested = token.header["cty"].as_str().is_some_and(|it| it.to_lowercase().ends_with("jwt"));
        if is_nested || !token.header["crit"].is_null() {
            return Err(InvalidToken::UnsupportedHeader);
        }
        match keys {
            Some(keys) => keys.verify(&token)?,
            None if token.header["alg"] == "none" && token.signature.is_empty() => {}
            None => return Err(InvalidToken::NoKeys),
        }
        let is_signed = keys.is_some();
        let end = self.end(&token, is_signed, now)?;
        self.check_parties(&token, is_signed)?;
        self.check_scopes(&token)?;
        let user = trimmed(token.claims[&self.subject_claim].as_str().unwrap_or_default());
        if user.is_empty() {
            return Err(InvalidToken::NoSubject);
        }
        Ok((user.to_owned(), end))
    }

    /// The end of a token that is valid now.
    fn end(&self, token: &Token<'_>, is_signed: bool, now: Timestamp) -> Result<Timestamp, InvalidToken> {
        let end = token.time("exp")?.ok_or(InvalidToken::NoExpiry)?;
        let issued = token.time("iat")?;
        let mut begin = token.time("nbf")?;
        if is_signed && issued.is_none() {
            return Err(InvalidToken::NoIssueTime);
        }
        if !is_signed {
            begin = begin.max(issued);
        }
        if end.0 <= now.0 - self.skew_ms {
            return Err(InvalidToken::Expired);
        }
        if begin.is_some_and(|begin| begin.0 > now.0 + self.skew_ms) {
            return Err(InvalidToken::NotYetValid);
        }
        if begin.max(issued) > Some(end) {
            return Err(InvalidToken::EndsBeforeItBegins);
        }
        Ok(end)
    }

    fn check_parties(&self, token: &Token<'_>, is_signed: bool) -> Result<(), InvalidToken> {
        for claim in ["iss", "sub", "jti"] {
            if !token.claims[claim].is_null() && !token.claims[claim].is_string() {
                return Err(InvalidToken::ClaimIsNoText);
            }
        }
        if self.issuer.as_ref().is_some_and(|issuer| token.claims["iss"] != **issuer) {
            return Err(InvalidToken::OtherIssuer);
        }
        let named = token.texts("aud").ok_or(InvalidToken::MalformedAudience)?;
        if self.audiences.is_empty() {
            // RFC 7519 §4.1.3: who does not know that it is meant must refuse.
            if is_signed && !token.claims["aud"].is_null() {
                return Err(InvalidToken::UnexpectedAudience);
            }
        } else if !self.audiences.iter().any(|ours| named.contains(&&**ours)) {
            return Err(InvalidToken::OtherAudience);
        }
        Ok(())
    }

    fn check_scopes(&self, token: &Token<'_>) -> Result<(), InvalidToken> {
        let listed = match token.texts(&self.scope_claim) {
            Some(listed) => listed,
            None if token.claims[&self.scope_claim].is_array() => return Err(InvalidToken::MalformedScope),
            None => Vec::new(),
        };
        let mut scopes = SortedSet::new();
        for scope in listed.into_iter().map(trimmed) {
            if scope.is_empty() || !scopes.insert(scope) {
                return Err(InvalidToken::MalformedScope);
            }
        }
        if self.scopes.iter().all(|needed| scopes.contains(&**needed)) {
            Ok(())
        } else {
            Err(InvalidToken::MissingScope)
        }
    }
}

/// As by Java. Unicode's other blanks stay: `admin` with one of them is another user.
fn trimmed(text: &str) -> &str {
    text.trim_matches(|letter| letter <= ' ')
}

#[cfg(test)]
pub(crate) mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use ring::signature::{Ed25519KeyPair, KeyPair as _};
    use serde_json::{Value, json};

    use super::*;

    fn key(seed: u8) -> Ed25519KeyPair {
        Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
    }

    pub fn keys() -> KeySet {
        let key = json!({"kty": "OKP", "crv": "Ed25519", "kid": "a", "x": URL_SAFE_NO_PAD.encode(key(1).public_key())});
        KeySet::parse(json!({"keys": [key]}).to_string().as_bytes()).unwrap()
    }

    pub fn rules() -> Rules {
        Rules {
            issuer: Some("i".into()),
            audiences: vec!["b".into()],
            subject_claim: "sub".into(),
            scope_claim: "scope".into(),
            scopes: Vec::new(),
            skew_ms: 30_000,
        }
    }

    pub fn token(seed: u8, field: &str, value: Value) -> String {
        let mut parts =
            [json!({"alg": "EdDSA"}), json!({"sub": "ann", "iss": "i", "aud": ["a", "b"], "iat": 0, "exp": 200})];
        for part in &mut parts {
            part[field] = value.clone();
        }
        let text = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        format!("{text}.{}", URL_SAFE_NO_PAD.encode(key(seed).sign(text.as_bytes())))
    }

    #[test]
    fn without_an_expected_audience_a_token_must_name_none() {
        let rules = Rules { audiences: Vec::new(), ..rules() };
        let judge = |audience| rules.validate(&token(1, "aud", audience), Some(&keys()), Timestamp(0));
        assert!(judge(json!(null)).is_ok());
        assert!(judge(json!("payroll")).unwrap_err().to_string().contains("expected.audience"));
    }

    #[test]
    fn each_demand_is_made() {
        let judge = |token: &str| rules().validate(token, Some(&keys()), Timestamp(100_000));
        for (field, good, bad) in [
            ("exp", json!(71), json!(70)),
            ("exp", json!(1e15), json!(null)),
            ("exp", json!(200.5), json!(1e30)),
            ("iat", json!(200), json!(201)),
            ("scope", json!(["a", "b"]), json!(["a", " a"])),
            ("jti", json!("7"), json!(7)),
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
