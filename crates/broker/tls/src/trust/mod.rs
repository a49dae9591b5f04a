//! Whether a peer's certificate is trusted.
//!
//! The rules are Java's, since the same stores must let in the same clients as with Kafka. Those of rustls differ in
//! both directions: any entry of a trust store may issue certificates there, and the usage of a key is not read, but
//! certificates of version 1 are refused, which guides for Kafka lead to.

mod constraints;
mod host;
mod path;
mod rules;
#[cfg(test)]
mod tests;

use rustls::client::danger::{HandshakeSignatureValid as Valid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer as Der, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct as Signed, DistinguishedName, Error, SignatureScheme};

use crate::certificate::{Name, parse};
use crate::signatures::{self, ALGORITHMS, Signature};
pub use host::is_named;
use path::Anchor;
pub use rules::{Purpose, check_dates};

#[derive(Debug)]
pub struct Trust {
    anchors: Vec<Anchor>,
    /// What a server tells its clients, so that they can choose a key.
    subjects: Vec<DistinguishedName>,
    /// Whether a client must show a certificate, or a server's must name its host.
    is_strict: bool,
}

impl Trust {
    /// `None` if none of the certificates can be read.
    pub fn new(certificates: Vec<Der<'static>>, is_strict: bool) -> Option<Self> {
        let mut trust = Self { anchors: Vec::new(), subjects: Vec::new(), is_strict };
        for der in certificates {
            let Ok(parsed) = parse(&der) else { continue };
            trust.subjects.push(parsed.subject().as_raw().to_vec().into());
            trust.anchors.push(Anchor { subject: Name::of(parsed.subject()), der });
        }
        if trust.anchors.is_empty() { None } else { Some(trust) }
    }

    /// Judges everything but the host. `chain` is what the peer has sent behind its own certificate.
    pub fn judge(&self, leaf: &Der<'_>, chain: &[Der<'_>], purpose: Purpose, now: UnixTime) -> Result<(), Error> {
        let parsed = parse(leaf)?;
        signatures::check_key(&parsed)?;
        // Java takes an entry of the trust store even after its end.
        rules::check_dates(&parsed, now)?;
        if self.anchors.iter().any(|anchor| anchor.der == *leaf) {
            return Ok(());
        }
        path::find(&self.anchors, &parsed, chain, now)?;
        rules::check_extensions(&parsed)?;
        Ok(rules::check_purpose(&parsed, purpose)?)
    }
}

/// rustls would read the key out of a certificate of version 3 only.
fn signature_12(message: &[u8], der: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
    // In TLS 1.2 a scheme names the hash, but no curve.
    let offered = ALGORITHMS.mapping.iter().find(|(scheme, _)| *scheme == signed.scheme);
    let (_, algorithms) = offered.ok_or(CertificateError::BadSignature)?;
    match signatures::verify(&algorithms[0].signature_alg_id(), &parse(der)?, message, signed.signature()) {
        Signature::Right => Ok(Valid::assertion()),
        Signature::Wrong | Signature::Unsupported => Err(CertificateError::BadSignature.into()),
    }
}

fn signature_13(message: &[u8], der: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
    verify_tls13_signature_with_raw_key(message, &parse(der)?.public_key().raw.into(), signed, &ALGORITHMS)
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        leaf: &Der<'_>,
        chain: &[Der<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.judge(leaf, chain, Purpose::Server, now)?;
        if self.is_strict && !host::is_named(&parse(leaf)?, host) {
            return Err(CertificateError::NotValidForName.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        signature_12(message, leaf, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        signature_13(message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}

impl ClientCertVerifier for Trust {
    fn client_auth_mandatory(&self) -> bool {
        self.is_strict
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        leaf: &Der<'_>,
        chain: &[Der<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.judge(leaf, chain, Purpose::Client, now)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        signature_12(message, leaf, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        signature_13(message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}
