//! The parts of a token.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use collections::SortedSet;
use protocol::Timestamp;
use serde::de::{self, Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::Value;

use super::invalid::InvalidToken;

pub struct Token<'a> {
    pub header: Value,
    pub claims: Value,
    /// The text that the signature is for.
    pub signed: &'a str,
    pub signature: Vec<u8>,
}

impl<'a> Token<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let (signed, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        Some(Self { header: object(header)?, claims: object(claims)?, signed, signature: decode(signature)? })
    }

    /// The time in a claim, if the token has that claim.
    pub fn time(&self, claim: &str) -> Result<Option<Timestamp>, InvalidToken> {
        const SECONDS_MAX: f64 = (i64::MAX / 1_000) as f64;
        match self.claims[claim].as_f64() {
            Some(seconds @ 0.0..SECONDS_MAX) => Ok(Some(Timestamp((seconds * 1e3) as i64))),
            None if self.claims[claim].is_null() => Ok(None),
            _ => Err(InvalidToken::MalformedTime),
        }
    }

    /// The texts of a claim that is a text or a list of them. `None` if it is anything else.
    pub fn texts(&self, claim: &str) -> Option<Vec<&str>> {
        match &self.claims[claim] {
            Value::Null => Some(Vec::new()),
            Value::String(text) => Some(vec![text]),
            Value::Array(list) => list.iter().map(Value::as_str).collect(),
            _ => None,
        }
    }
}

pub fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

/// A name that is there twice is refused: its issuer may have meant the other value.
fn object(part: &str) -> Option<Value> {
    let json = decode(part)?;
    serde_json::from_slice::<UniqueNames>(&json).ok()?;
    serde_json::from_slice(&json).ok()
}

/// An object in which no name is repeated.
struct UniqueNames;

impl<'de> Deserialize<'de> for UniqueNames {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self)
    }
}

impl<'de> Visitor<'de> for UniqueNames {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self, A::Error> {
        let mut names = SortedSet::new();
        while let Some((name, IgnoredAny)) = object.next_entry::<String, _>()? {
            if !names.insert(name) {
                return Err(de::Error::custom("a name is repeated"));
            }
        }
        Ok(self)
    }
}
