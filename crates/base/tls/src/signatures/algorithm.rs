//! The signature algorithms that Java accepts in TLS, and their identifiers.

use sha2::Digest as _;

use crate::der::{NULL, SEQUENCE, Value};

pub(crate) const RSA_PSS: &str = "1.2.840.113549.1.1.10";
pub const ED25519: &str = "1.3.101.112";
const MGF1: &str = "1.2.840.113549.1.1.8";

/// An AlgorithmIdentifier. As in Java, a NULL parameter is the same as none.
#[derive(PartialEq)]
pub struct Identifier<'a> {
    pub id: String,
    pub parameter: Option<Value<'a>>,
}

impl<'a> Identifier<'a> {
    pub fn parse(value: Value<'a>) -> Option<Self> {
        match value.elements(SEQUENCE)?[..] {
            [id] | [id, Value { tag: NULL, body: [] }] => Some(Self { id: id.oid()?, parameter: None }),
            [id, parameter] => Some(Self { id: id.oid()?, parameter: Some(parameter) }),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Hash {
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
    Sha512_224,
    Sha512_256,
    Sha3_224,
    Sha3_256,
    Sha3_384,
    Sha3_512,
}

impl Hash {
    /// In the order of their numbers below the arc 2.16.840.1.101.3.4.2, from 1.
    const OF_NIST: [Self; 10] = [
        Self::Sha256,
        Self::Sha384,
        Self::Sha512,
        Self::Sha224,
        Self::Sha512_224,
        Self::Sha512_256,
        Self::Sha3_224,
        Self::Sha3_256,
        Self::Sha3_384,
        Self::Sha3_512,
    ];

    fn parse(value: Value<'_>) -> Option<Self> {
        let Identifier { parameter: None, .. } = Identifier::parse(value)? else { return None };
        let id = value.elements(SEQUENCE)?[0].body;
        Self::OF_NIST.into_iter().chain([Self::Sha1]).find(|hash| hash.encoded_id() == id)
    }

    pub(crate) fn encoded_id(self) -> Vec<u8> {
        match Self::OF_NIST.iter().position(|hash| *hash == self) {
            Some(index) => vec![0x60, 0x86, 0x48, 1, 101, 3, 4, 2, index as u8 + 1],
            None => vec![0x2B, 14, 3, 2, 26],
        }
    }

    pub fn digest(self, message: &[u8]) -> Vec<u8> {
        match self {
            Self::Sha1 => sha1::Sha1::digest(message).to_vec(),
            Self::Sha224 => sha2::Sha224::digest(message).to_vec(),
            Self::Sha256 => sha2::Sha256::digest(message).to_vec(),
            Self::Sha384 => sha2::Sha384::digest(message).to_vec(),
            Self::Sha512 => sha2::Sha512::digest(message).to_vec(),
            Self::Sha512_224 => sha2::Sha512_224::digest(message).to_vec(),
            Self::Sha512_256 => sha2::Sha512_256::digest(message).to_vec(),
            Self::Sha3_224 => sha3::Sha3_224::digest(message).to_vec(),
            Self::Sha3_256 => sha3::Sha3_256::digest(message).to_vec(),
            Self::Sha3_384 => sha3::Sha3_384::digest(message).to_vec(),
            Self::Sha3_512 => sha3::Sha3_512::digest(message).to_vec(),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Curve {
    P256,
    P384,
    P521,
}

impl Curve {
    pub fn parse(value: Value<'_>) -> Option<Self> {
        match value.oid()?.as_str() {
            "1.2.840.10045.3.1.7" => Some(Self::P256),
            "1.3.132.0.34" => Some(Self::P384),
            "1.3.132.0.35" => Some(Self::P521),
            _ => None,
        }
    }
}

/// The parameters of RSA-PSS (RFC 4055 §3.1).
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Pss {
    pub hash: Hash,
    pub mask_hash: Hash,
    pub salt_length: usize,
}

impl Pss {
    const DEFAULT: Self = Self::new(Hash::Sha1, 20);
    pub const SHA256: Self = Self::new(Hash::Sha256, 32);
    pub(crate) const SHA384: Self = Self::new(Hash::Sha384, 48);
    pub const SHA512: Self = Self::new(Hash::Sha512, 64);

    const fn new(hash: Hash, salt_length: usize) -> Self {
        Self { hash, mask_hash: hash, salt_length }
    }

    pub fn parse(parameters: Value<'_>) -> Option<Self> {
        let mut pss = Self::DEFAULT;
        for field in parameters.elements(SEQUENCE)? {
            let value = Value::parse(field.body)?;
            match field.tag {
                0xA0 => pss.hash = Hash::parse(value)?,
                0xA1 => pss.mask_hash = Hash::parse(Identifier::parse(value).filter(|it| it.id == MGF1)?.parameter?)?,
                0xA2 => pss.salt_length = value.count()?,
                0xA3 if value.count() == Some(1) => {}
                _ => return None,
            }
        }
        Some(pss)
    }

    /// Whether a key with these parameters may sign with the `used` ones.
    pub fn allows(self, used: Self) -> bool {
        self.hash == used.hash && self.mask_hash == used.mask_hash && self.salt_length <= used.salt_length
    }
}

#[derive(Clone, Copy, Debug)]
pub enum Algorithm {
    RsaPkcs1(Hash),
    RsaPss(Pss),
    /// If it names a curve, the key must be on that curve.
    Ecdsa(Hash, Option<Curve>),
    Ed25519,
}

#[derive(Debug)]
pub enum Unsupported {
    Algorithm,
    Parameters,
}

impl Algorithm {
    pub fn parse(identifier: &Identifier<'_>) -> Result<Self, Unsupported> {
        let parameter = identifier.parameter;
        let plain = |algorithm| if parameter.is_none() { Some(algorithm) } else { None };
        let ecdsa = |hash| match parameter {
            Some(curve) => Some(Self::Ecdsa(hash, Some(Curve::parse(curve)?))),
            None => Some(Self::Ecdsa(hash, None)),
        };
        let algorithm = match identifier.id.as_str() {
            "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" => plain(Self::RsaPkcs1(Hash::Sha1)),
            "1.2.840.113549.1.1.14" => plain(Self::RsaPkcs1(Hash::Sha224)),
            "1.2.840.113549.1.1.11" => plain(Self::RsaPkcs1(Hash::Sha256)),
            "1.2.840.113549.1.1.12" => plain(Self::RsaPkcs1(Hash::Sha384)),
            "1.2.840.113549.1.1.13" => plain(Self::RsaPkcs1(Hash::Sha512)),
            RSA_PSS => parameter.and_then(Pss::parse).map(Self::RsaPss),
            "1.2.840.10045.4.1" => ecdsa(Hash::Sha1),
            "1.2.840.10045.4.3.1" => ecdsa(Hash::Sha224),
            "1.2.840.10045.4.3.2" => ecdsa(Hash::Sha256),
            "1.2.840.10045.4.3.3" => ecdsa(Hash::Sha384),
            "1.2.840.10045.4.3.4" => ecdsa(Hash::Sha512),
            "1.2.840.10045.4.3" => match parameter.and_then(Hash::parse) {
                Some(hash @ (Hash::Sha1 | Hash::Sha224 | Hash::Sha256 | Hash::Sha384 | Hash::Sha512)) => {
                    Some(Self::Ecdsa(hash, None))
                }
                _ => None,
            },
            ED25519 => plain(Self::Ed25519),
            _ => return Err(Unsupported::Algorithm),
        };
        algorithm.ok_or(Unsupported::Parameters)
    }

    pub(crate) fn uses_sha1(self) -> bool {
        match self {
            Self::RsaPkcs1(hash) | Self::RsaPss(Pss { hash, .. }) | Self::Ecdsa(hash, _) => hash == Hash::Sha1,
            Self::Ed25519 => false,
        }
    }
}
