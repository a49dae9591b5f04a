//! Checks the keys and signatures of certificates.

pub mod algorithm;
pub mod handshake;
mod key;
mod rsa;

use rustls::CertificateError;
use rustls::crypto::CryptoProvider;
use x509_parser::prelude::X509Certificate;

use crate::causes::{KEYS, SIGNATURES, refusal};
use crate::der::{Value, encode};
use algorithm::{Algorithm, Identifier, Unsupported};
use key::Key;

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but it is small and links statically")]
pub(crate) fn cryptography() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

pub(crate) fn read_key<'a>(certificate: &X509Certificate<'a>) -> Result<Key<'a>, CertificateError> {
    Key::parse(certificate.tbs_certificate.subject_pki.raw)
        .ok_or_else(|| refusal(certificate, "has a kind of key, or a key encoding, that is not supported", KEYS))
}

/// Returns the key if it may be used.
pub(crate) fn check_key<'a>(certificate: &X509Certificate<'a>) -> Result<Key<'a>, CertificateError> {
    match read_key(certificate)? {
        Key::Rsa(key) | Key::RsaPss(key, _) if !(2048..=8192).contains(&key.bits()) => {
            Err(refusal(certificate, &format!("has an RSA key of {} bits", key.bits()), KEYS))
        }
        key => Ok(key),
    }
}

fn split<'a>(certificate: &'a X509Certificate<'_>) -> Result<[Value<'a>; 3], CertificateError> {
    Value::parse(certificate.as_raw()).and_then(Value::fields).ok_or(CertificateError::BadEncoding)
}

/// The algorithm with which the certificate is signed.
pub(crate) fn read_algorithm(certificate: &X509Certificate<'_>) -> Result<Algorithm, CertificateError> {
    let [_, identifier, _] = split(certificate)?;
    let identifier = Identifier::parse(identifier).ok_or(CertificateError::BadEncoding)?;
    let id = &identifier.id;
    Algorithm::parse(&identifier).map_err(|unsupported| match unsupported {
        Unsupported::Algorithm => {
            refusal(certificate, &format!("has a signature algorithm ({id}) that is not supported"), SIGNATURES)
        }
        Unsupported::Parameters => {
            let cause = format!("has a signature algorithm ({id}) whose parameters are missing or invalid");
            refusal(certificate, &cause, "issue it again: RSA-PSS needs those of RFC 4055, other algorithms need none")
        }
    })
}

/// Checks that `issuer` has signed the certificate.
pub(crate) fn check_issued(issued: &X509Certificate<'_>, issuer: &X509Certificate<'_>) -> Result<(), CertificateError> {
    let key = check_key(issuer)?;
    let [signed, _, signature] = split(issued)?;
    let signature = signature.bit_string().ok_or(CertificateError::BadEncoding)?;
    match key.verify(read_algorithm(issued)?, &encode(signed.tag, signed.body), signature) {
        Some(true) => Ok(()),
        Some(false) => Err(CertificateError::BadSignature),
        None => {
            let cause = "has a signature algorithm that does not fit the type or the parameters of its CA's key";
            Err(refusal(issued, cause, "check whether another CA of the same name has issued it"))
        }
    }
}
