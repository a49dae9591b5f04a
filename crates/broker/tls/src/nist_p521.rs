//! Keys on the curve P-521 for rustls, since `ring` lacks that curve.

use p521::ecdsa::signature::Signer as _;
use p521::ecdsa::{self, DerSignature};
use p521::pkcs8::DecodePrivateKey as _;
use ring::digest;
use rustls::pki_types::{
    AlgorithmIdentifier, InvalidSignature, PrivateKeyDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer,
    alg_id,
};
use rustls::sign::{Signer, SigningKey, public_key_to_spki};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};
use security::nist_p521::{Encoding, has_signed};

const SCHEME: SignatureScheme = SignatureScheme::ECDSA_NISTP521_SHA512;

/// TLS 1.3 uses only the first.
pub static ALGORITHMS: [&dyn SignatureVerificationAlgorithm; 3] = [
    &Verification { id: alg_id::ECDSA_SHA512, hash: &digest::SHA512 },
    &Verification { id: alg_id::ECDSA_SHA384, hash: &digest::SHA384 },
    &Verification { id: alg_id::ECDSA_SHA256, hash: &digest::SHA256 },
];

#[derive(Debug)]
struct Verification {
    id: AlgorithmIdentifier,
    hash: &'static digest::Algorithm,
}

impl SignatureVerificationAlgorithm for Verification {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        if has_signed(key, self.hash, message, Encoding::Der(signature)) { Ok(()) } else { Err(InvalidSignature) }
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        alg_id::ECDSA_P521
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}

#[derive(Clone, Debug)]
pub struct Key(ecdsa::SigningKey);

impl Key {
    pub fn read(der: &PrivateKeyDer<'_>) -> Option<Self> {
        let secret = match der {
            PrivateKeyDer::Sec1(_) => p521::SecretKey::from_sec1_der(der.secret_der()).ok()?,
            _ => p521::SecretKey::from_pkcs8_der(der.secret_der()).ok()?,
        };
        Some(Self(secret.into()))
    }
}

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        if offered.contains(&SCHEME) { Some(Box::new(self.clone())) } else { None }
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        Some(public_key_to_spki(&alg_id::ECDSA_P521, self.0.verifying_key().to_sec1_point(false)))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        SignatureAlgorithm::ECDSA
    }
}

impl Signer for Key {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature: DerSignature = self.0.try_sign(message).map_err(|error| Error::General(error.to_string()))?;
        Ok(signature.as_bytes().to_vec())
    }

    fn scheme(&self) -> SignatureScheme {
        SCHEME
    }
}
