//! Why a handshake has failed, and what to do about it.

use std::sync::Arc;
use std::{fmt, io};

use rustls::{CertificateError as Bad, Error, OtherError};
use x509_parser::prelude::X509Certificate;

use crate::certificate::subject;

pub const KEYS: &str = "issue it again for RSA with 2048 to 4096 bits, P-256, P-384, P-521 or Ed25519";
pub(crate) const SIGNATURES: &str = "sign it with Ed25519, or with RSA or ECDSA and SHA-256, SHA-384 or SHA-512";

/// The cause and the fix of a refusal for which rustls has no name.
#[derive(Debug)]
struct CertificateRejection(String);

impl fmt::Display for CertificateRejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for CertificateRejection {}

/// `cause` goes on from "the certificate".
pub fn refusal(certificate: &X509Certificate<'_>, cause: &str, fix: &str) -> Bad {
    Bad::Other(OtherError(Arc::new(CertificateRejection(format!(
        "the certificate {:?} {cause}; {fix}",
        subject(certificate)
    )))))
}

pub fn explained(error: &Error) -> io::Error {
    let fix = match error {
        Error::InvalidCertificate(Bad::Other(refusal)) => {
            return io::Error::new(io::ErrorKind::InvalidData, format!("TLS: {}", refusal.0));
        }
        Error::InvalidCertificate(Bad::UnknownIssuer) => {
            "its CA is not in the trust store, or its chain lacks an intermediate CA"
        }
        Error::InvalidCertificate(Bad::Expired) => "renew it",
        Error::InvalidCertificate(Bad::NotValidYet) => "compare the clocks",
        Error::InvalidCertificate(Bad::NotValidForName) => {
            "add the host to its subjectAltName, or leave ssl.endpoint.identification.algorithm empty"
        }
        Error::InvalidCertificate(Bad::InvalidPurpose) => {
            "its extendedKeyUsage needs clientAuth for a client, and for a node serverAuth too"
        }
        Error::InvalidCertificate(Bad::BadSignature) => {
            "another CA of the same name has signed it, or the peer does not have its key"
        }
        Error::InvalidCertificate(_) => "it is not a valid certificate: issue it again",
        Error::NoCertificatesPresented => {
            "ssl.client.auth is `required`, so the client needs a certificate from a trusted CA"
        }
        Error::InvalidMessage(_) => "the peer does not speak TLS: check security.protocol",
        Error::PeerIncompatible(_) => {
            "check ssl.enabled.protocols and ssl.cipher.suites; TLS 1.2 and 1.3 are supported, with ECDHE and AES-GCM \
             or ChaCha20"
        }
        Error::AlertReceived(_) => "the peer has ended the handshake, and its log says why",
        _ => "the connection is closed",
    };
    io::Error::new(io::ErrorKind::InvalidData, format!("TLS: {error}; {fix}"))
}
