//! The supported public keys, and the verification of their signatures.

use p256::ecdsa::signature::Error;
use p256::ecdsa::signature::hazmat::PrehashVerifier as _;
use ring::signature::{self as ring_curves, UnparsedPublicKey};

use super::algorithm::{Algorithm, Curve, ED25519, Hash, Identifier, Pss, RSA_PSS};
use super::rsa::RsaKey;
use crate::der::Value;

pub enum Key<'a> {
    Rsa(RsaKey<'a>),
    /// A key that is marked for RSA-PSS, and may be restricted to certain parameters.
    RsaPss(RsaKey<'a>, Option<Pss>),
    Ecdsa(Curve, &'a [u8]),
    Ed25519(&'a [u8]),
}

impl<'a> Key<'a> {
    /// Reads a SubjectPublicKeyInfo. `None` if the key is malformed or not supported.
    pub fn parse(info: &'a [u8]) -> Option<Self> {
        let [identifier, bits] = Value::parse(info)?.fields()?;
        let identifier = Identifier::parse(identifier)?;
        let bytes = bits.bit_string()?;
        Some(match (identifier.id.as_str(), identifier.parameter) {
            ("1.2.840.113549.1.1.1", None) => Self::Rsa(RsaKey::parse(bytes)?),
            (RSA_PSS, None) => Self::RsaPss(RsaKey::parse(bytes)?, None),
            (RSA_PSS, Some(limits)) => Self::RsaPss(RsaKey::parse(bytes)?, Some(Pss::parse(limits)?)),
            ("1.2.840.10045.2.1", Some(curve)) => {
                let curve = Curve::parse(curve)?;
                // Java reads only uncompressed points: a 4, and both coordinates.
                match (curve, bytes.strip_prefix(&[4])?.len()) {
                    (Curve::P256, 64) | (Curve::P384, 96) | (Curve::P521, 132) => Self::Ecdsa(curve, bytes),
                    _ => return None,
                }
            }
            (ED25519, None) if bytes.len() == 32 => Self::Ed25519(bytes),
            _ => return None,
        })
    }

    /// Whether this key has signed the message. `None` if the key cannot be used with the algorithm.
    pub fn verify(&self, algorithm: Algorithm, message: &[u8], signature: &[u8]) -> Option<bool> {
        Some(match (self, algorithm) {
            (Self::Rsa(key) | Self::RsaPss(key, None), Algorithm::RsaPkcs1(hash)) => {
                key.verify_pkcs1(hash, message, signature)
            }
            (Self::RsaPss(_, Some(limits)), Algorithm::RsaPss(pss)) if !limits.allows(pss) => return None,
            (Self::Rsa(key) | Self::RsaPss(key, _), Algorithm::RsaPss(pss)) => key.verify_pss(pss, message, signature),
            (Self::Ecdsa(curve, point), Algorithm::Ecdsa(hash, named)) if named.is_none_or(|it| it == *curve) => {
                verify_ecdsa(*curve, point, hash, message, signature)
            }
            (Self::Ed25519(point), Algorithm::Ed25519) => {
                UnparsedPublicKey::new(&ring_curves::ED25519, point).verify(message, signature).is_ok()
            }
            _ => return None,
        })
    }
}

fn verify_ecdsa(curve: Curve, point: &[u8], hash: Hash, message: &[u8], signature: &[u8]) -> bool {
    let algorithm = match (curve, hash) {
        (Curve::P256, Hash::Sha256) => &ring_curves::ECDSA_P256_SHA256_ASN1,
        (Curve::P256, Hash::Sha384) => &ring_curves::ECDSA_P256_SHA384_ASN1,
        (Curve::P384, Hash::Sha256) => &ring_curves::ECDSA_P384_SHA256_ASN1,
        (Curve::P384, Hash::Sha384) => &ring_curves::ECDSA_P384_SHA384_ASN1,
        _ => return verify_ecdsa_digest(curve, point, &hash.digest(message), signature).is_ok(),
    };
    UnparsedPublicKey::new(algorithm, point).verify(message, signature).is_ok()
}

/// For the combinations of curve and hash that `ring` lacks.
fn verify_ecdsa_digest(curve: Curve, point: &[u8], digest: &[u8], signature: &[u8]) -> Result<(), Error> {
    match curve {
        Curve::P256 => p256::ecdsa::VerifyingKey::from_sec1_bytes(point)?
            .verify_prehash(digest, &p256::ecdsa::Signature::from_der(signature)?),
        Curve::P384 => p384::ecdsa::VerifyingKey::from_sec1_bytes(point)?
            .verify_prehash(digest, &p384::ecdsa::Signature::from_der(signature)?),
        Curve::P521 => p521::ecdsa::VerifyingKey::from_sec1_bytes(point)?
            .verify_prehash(digest, &p521::ecdsa::Signature::from_der(signature)?),
    }
}
