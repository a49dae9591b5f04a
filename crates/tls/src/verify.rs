//! Whether a peer's certificate is trusted.
//!
//! rustls judges chains. It refuses three things that Java accepts and that guides for Kafka lead to, so these are
//! judged here: a certificate that itself is in the trust store, one of version 1 that an authority of the trust store
//! has signed, and a host name in CN alone.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid as Valid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer as Der, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{
    CertificateError as Bad, DigitallySignedStruct as Signed, DistinguishedName, Error, RootCertStore, SignatureScheme,
};
use x509_parser::oid_registry::{OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA};
use x509_parser::prelude::{X509Certificate, X509Version};

use crate::causes::TOO_WEAK;
use crate::certificate::{has_only_common_name, parse};

const ECDSA_WITH_SHA1: &str = "1.2.840.10045.4.1";

#[derive(Debug)]
pub struct Trust {
    certificates: Vec<Der<'static>>,
    roots: Arc<RootCertStore>,
    of_clients: Arc<dyn ClientCertVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
    /// Whether a client must show a certificate, or a server's must name its host.
    is_strict: bool,
}

impl Trust {
    /// `None` if none of the certificates can be read.
    pub fn new(certificates: Vec<Der<'static>>, provider: &Arc<CryptoProvider>, is_strict: bool) -> Option<Self> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.iter().cloned());
        let roots = Arc::new(roots);
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(provider)).build().ok()?;
        Some(Self {
            certificates,
            roots,
            of_clients,
            algorithms: provider.signature_verification_algorithms,
            is_strict,
        })
    }

    pub fn judge_server(&self, leaf: &Der<'_>, chain: &[Der<'_>], now: UnixTime) -> Result<(), Error> {
        self.judge_alone(leaf, now).unwrap_or_else(|| {
            verify_server_cert_signed_by_trust_anchor(&leaf.try_into()?, &self.roots, chain, now, self.algorithms.all)
        })
    }

    /// Judges a certificate that needs no chain. `None` for all others.
    fn judge_alone(&self, der: &Der<'_>, now: UnixTime) -> Option<Result<(), Error>> {
        let leaf = parse(der).ok()?;
        if !self.certificates.contains(der) {
            if leaf.version() != X509Version::V1 {
                return None;
            }
            if [OID_PKCS1_SHA1WITHRSA, OID_SHA1_WITH_RSA].contains(&leaf.signature_algorithm.algorithm)
                || leaf.signature_algorithm.algorithm.to_id_string() == ECDSA_WITH_SHA1
            {
                return Some(Err(Error::General(format!("a certificate is signed with SHA-1. {TOO_WEAK}"))));
            }
            if !self.certificates.iter().filter_map(|it| parse(it).ok()).any(|it| has_signed(&it, &leaf)) {
                let why = "a certificate of version 1 needs the authority that has signed it in the trust store";
                return Some(Err(Error::General(why.to_owned())));
            }
        }
        Some(match now.as_secs().cast_signed() {
            now if now < leaf.validity().not_before.timestamp() => Err(Bad::NotValidYet.into()),
            now if now > leaf.validity().not_after.timestamp() => Err(Bad::Expired.into()),
            _ => Ok(()),
        })
    }

    /// rustls would read the key out of a certificate of version 3 only.
    fn signature_12(&self, message: &[u8], der: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        let leaf = parse(der)?;
        let key = &leaf.public_key().subject_public_key.data;
        let mut ways =
            self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme).flat_map(|it| it.1);
        let is_valid = ways.any(|way| way.verify_signature(key, message, signed.signature()).is_ok());
        if is_valid { Ok(Valid::assertion()) } else { Err(Bad::BadSignature.into()) }
    }

    fn signature_13(&self, message: &[u8], der: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        verify_tls13_signature_with_raw_key(message, &parse(der)?.public_key().raw.into(), signed, &self.algorithms)
    }
}

fn has_signed(authority: &X509Certificate<'_>, leaf: &X509Certificate<'_>) -> bool {
    authority.subject().as_raw() == leaf.issuer().as_raw()
        && matches!(authority.name_constraints(), Ok(None))
        && leaf.verify_signature(Some(authority.public_key())).is_ok()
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
        self.judge_server(leaf, chain, now)?;
        let is_common_name =
            matches!(host, ServerName::DnsName(name) if has_only_common_name(&parse(leaf)?, name.as_ref()));
        if self.is_strict && !is_common_name {
            verify_server_name(&ParsedCertificate::try_from(leaf).map_err(|_| Bad::NotValidForName)?, host)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        self.signature_12(message, leaf, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        self.signature_13(message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for Trust {
    fn client_auth_mandatory(&self) -> bool {
        self.is_strict
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.of_clients.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        leaf: &Der<'_>,
        chain: &[Der<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.judge_alone(leaf, now) {
            Some(judged) => judged.map(|()| ClientCertVerified::assertion()),
            None => self.of_clients.verify_client_cert(leaf, chain, now),
        }
    }

    fn verify_tls12_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        self.signature_12(message, leaf, signed)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &Der<'_>, signed: &Signed) -> Result<Valid, Error> {
        self.signature_13(message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
