//! Which keys and signatures are supported, and whether a signature is right.

use std::sync::LazyLock;

use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{SignatureVerificationAlgorithm as Algorithm, alg_id};
use rustls::{CertificateError, SignatureScheme};
use x509_parser::prelude::X509Certificate;
use x509_parser::public_key::PublicKey;

use crate::causes::{KEYS, SIGNATURES, refusal};
use crate::certificate::{contents, parts};
use crate::nist_p521;

/// Those of `ring`, and P-521.
pub static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let of_ring = cryptography().signature_verification_algorithms;
    let p521 = (SignatureScheme::ECDSA_NISTP521_SHA512, &nist_p521::ALGORITHMS[..]);
    WebPkiSupportedAlgorithms {
        all: [of_ring.all, &nist_p521::ALGORITHMS].concat().leak(),
        mapping: [of_ring.mapping, &[p521]].concat().leak(),
    }
});

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but it is small and links statically")]
pub fn cryptography() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// The kind of its key, as [`Algorithm`] names it.
fn kind_of_key<'a>(certificate: &X509Certificate<'a>) -> &'a [u8] {
    parts(certificate.tbs_certificate.subject_pki.raw).first().map_or(&[], |kind| contents(kind))
}

pub fn check_key(certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
    let kind = kind_of_key(certificate);
    if !ALGORITHMS.all.iter().any(|algorithm| *algorithm.public_key_alg_id() == *kind) {
        return Err(refusal(certificate, "has a kind of key that is not supported", KEYS));
    }
    if kind == &*alg_id::RSA_ENCRYPTION {
        let Ok(PublicKey::RSA(key)) = certificate.public_key().parsed() else {
            return Err(CertificateError::BadEncoding);
        };
        let bits = 8 * key.modulus.iter().skip_while(|byte| **byte == 0).count();
        if !(2048..=8192).contains(&bits) {
            return Err(refusal(certificate, &format!("has an RSA key of {bits} bits"), KEYS));
        }
    }
    Ok(())
}

pub enum Signature {
    Right,
    Wrong,
    /// Its method is not supported, or not for this kind of key.
    Unsupported,
}

/// Whether the key of `signer` has signed a message. `method` is as [`Algorithm`] names it.
pub fn verify(method: &[u8], signer: &X509Certificate<'_>, message: &[u8], signature: &[u8]) -> Signature {
    let kind = kind_of_key(signer);
    let fits = |it: &&&dyn Algorithm| *it.signature_alg_id() == *method && *it.public_key_alg_id() == *kind;
    let Some(algorithm) = ALGORITHMS.all.iter().find(fits) else { return Signature::Unsupported };
    match algorithm.verify_signature(&signer.public_key().subject_public_key.data, message, signature) {
        Ok(()) => Signature::Right,
        Err(_) => Signature::Wrong,
    }
}

/// Checks that `issuer` has signed the certificate.
pub fn check_issued(issued: &X509Certificate<'_>, issuer: &X509Certificate<'_>) -> Result<(), CertificateError> {
    check_key(issuer)?;
    let [signed, method, _signature] = parts(issued.as_raw())[..] else { return Err(CertificateError::BadEncoding) };
    if issued.signature_algorithm != issued.tbs_certificate.signature {
        return Err(CertificateError::BadEncoding);
    }
    match verify(contents(method), issuer, signed, &issued.signature_value.data) {
        Signature::Right => Ok(()),
        Signature::Wrong => Err(CertificateError::BadSignature),
        Signature::Unsupported => {
            let id = &issued.signature_algorithm.algorithm;
            let cause = format!("has a signature ({id}) that is not supported for its authority's key");
            Err(refusal(issued, &cause, SIGNATURES))
        }
    }
}
