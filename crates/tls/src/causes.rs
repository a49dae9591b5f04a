//! Why a handshake has failed, and what to do about it.

use std::io;

use rustls::{CertificateError as Bad, Error};

pub const TOO_WEAK: &str = "SHA-1, DSA, P-521 and RSA below 2048 bits are not supported: issue it anew with \
    SHA-256, for RSA with 2048 to 4096 bits, P-256, P-384 or Ed25519";

pub fn explained(error: &Error) -> io::Error {
    let cure = match error {
        Error::InvalidCertificate(Bad::UnknownIssuer) => {
            "its authority is not in the trust store, or its chain lacks an intermediate one"
        }
        Error::InvalidCertificate(Bad::Expired | Bad::ExpiredContext { .. }) => "renew it",
        Error::InvalidCertificate(Bad::NotValidYet | Bad::NotValidYetContext { .. }) => "compare the clocks",
        Error::InvalidCertificate(Bad::NotValidForName | Bad::NotValidForNameContext { .. }) => {
            "add the host to its subjectAltName, or leave ssl.endpoint.identification.algorithm empty"
        }
        Error::InvalidCertificate(Bad::InvalidPurpose | Bad::InvalidPurposeContext { .. }) => {
            "its extendedKeyUsage needs clientAuth for a client, and for a node serverAuth too"
        }
        Error::InvalidCertificate(Bad::BadSignature) => {
            "another authority of the same name has signed it, or a key has fewer than 2048 bits"
        }
        Error::InvalidCertificate(
            Bad::UnsupportedSignatureAlgorithmContext { .. }
            | Bad::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        ) => TOO_WEAK,
        Error::InvalidCertificate(_) => "issue it anew as version 3 without CA:TRUE, or put it into the trust store",
        Error::NoCertificatesPresented => {
            "ssl.client.auth is `required`, so the client needs a key store of a trusted authority"
        }
        Error::InvalidMessage(_) => "the peer does not speak TLS: compare security.protocol",
        Error::PeerIncompatible(_) => "there are TLS 1.2 and 1.3, with ECDHE and AES-GCM or ChaCha20",
        Error::AlertReceived(_) => "the peer has ended the handshake, and its log says why",
        _ => "the connection is closed",
    };
    io::Error::new(io::ErrorKind::InvalidData, format!("TLS: {error}; {cure}"))
}
