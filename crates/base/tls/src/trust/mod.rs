//! Whether a peer's certificate is trusted.
//!
//! The rules are Java's, since the same stores must let in the same clients as with Kafka. Those of rustls differ in
//! both directions: any entry of a trust store may issue certificates there, and the usage of a key is not read, but
//! certificates of version 1 are refused, which guides for Kafka lead to.

mod constraints;
mod host;
mod path;
mod rules;
mod subtrees;
mod syntax;
#[cfg(test)]
mod tests;

use rustls::client::danger::{HandshakeSignatureValid as Valid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer as Der, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct as Signed, DistinguishedName, Error, ProtocolVersion, SignatureScheme,
};

use crate::causes::refusal;
use crate::certificate::parse;
use crate::names::distinguished::Name;
use crate::signatures::{self, handshake};
pub use host::is_named;
use path::Anchor;
pub use rules::Purpose;
pub(crate) use rules::check_dates;

/// As in Java: the most certificates that a peer may send.
const SENT_MAX: usize = 10;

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
            trust.anchors.push(Anchor { subject: Name::of(parsed.subject()), der, is_public: false });
        }
        if trust.anchors.is_empty() { None } else { Some(trust) }
    }

    /// For the CAs that come with the operating system.
    pub(crate) fn of_public_roots(certificates: Vec<Der<'static>>, is_strict: bool) -> Option<Self> {
        let mut trust = Self::new(certificates, is_strict)?;
        for anchor in &mut trust.anchors {
            anchor.is_public = true;
        }
        Some(trust)
    }

    fn contains(&self, certificate: &Der<'_>) -> bool {
        self.anchors.iter().any(|anchor| anchor.der == *certificate)
    }

    /// Judges everything but the host. `chain` is what the peer has sent behind its own certificate.
    pub fn judge(&self, leaf: &Der<'_>, chain: &[Der<'_>], purpose: Purpose, now: UnixTime) -> Result<(), Error> {
        let parsed = parse(leaf)?;
        if chain.len() >= SENT_MAX {
            let fix = "remove unnecessary certificates from the chain";
            return Err(refusal(&parsed, "comes in a chain of more than 10", fix).into());
        }

        syntax::check(&parsed)?;
        let mut sent = Vec::new();
        for der in chain {
            let certificate = parse(der)?;
            if !self.contains(der) {
                syntax::check(&certificate)?;
                rules::check_sent(&certificate)?;
            }
            sent.push(certificate);
        }

        signatures::check_key(&parsed)?;
        // Java takes an entry of the trust store even after its end.
        rules::check_dates(&parsed, now)?;
        if self.contains(leaf) {
            return Ok(());
        }
        path::find(&self.anchors, &parsed, &sent, now)?;
        rules::check_extensions(&parsed)?;
        Ok(rules::check_purpose(&parsed, purpose)?)
    }
}

/// rustls would read the key out of a certificate of version 3 only.
fn verify_handshake(version: ProtocolVersion, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
    let key = signatures::check_key(&parse(leaf)?)?;
    let algorithm = handshake::find_algorithm(signed.scheme, &key, version);
    match algorithm.and_then(|algorithm| key.verify(algorithm, message, signed.signature())) {
        Some(true) => Ok(Valid::assertion()),
        Some(false) | None => Err(CertificateError::BadSignature.into()),
    }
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
        verify_handshake(ProtocolVersion::TLSv1_2, message, leaf, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        verify_handshake(ProtocolVersion::TLSv1_3, message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        handshake::list_schemes()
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
        verify_handshake(ProtocolVersion::TLSv1_2, message, leaf, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        verify_handshake(ProtocolVersion::TLSv1_3, message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        handshake::list_schemes()
    }
}
