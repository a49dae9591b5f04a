//! Which key of a store an end shows to its peer.

use std::sync::Arc;

use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use x509_parser::asn1_rs::FromDer as _;
use x509_parser::prelude::X509Name;

use crate::certificate::parse;
use crate::names::distinguished::Name;
use crate::trust::{check_dates, is_named};

/// The keys of a store, each with its chain.
#[derive(Debug, Default)]
pub struct Keys(pub Vec<Arc<CertifiedKey>>);

impl Keys {
    /// The first key that can sign for the peer and `fits`. One whose certificate is valid now comes before the others.
    fn choose(&self, schemes: &[SignatureScheme], fits: impl Fn(&CertifiedKey) -> bool) -> Option<Arc<CertifiedKey>> {
        let usable = self.0.iter().filter(|key| key.key.choose_scheme(schemes).is_some() && fits(key));
        usable.min_by_key(|key| !is_valid_now(key)).cloned()
    }
}

fn is_valid_now(key: &CertifiedKey) -> bool {
    parse(&key.cert[0]).is_ok_and(|leaf| check_dates(&leaf, UnixTime::now()).is_ok())
}

/// Whether a certificate of its chain was issued by one of these, or is one of them.
fn is_of_one_of(key: &CertifiedKey, authorities: &[Name]) -> bool {
    let mut chain = key.cert.iter().filter_map(|der| parse(der).ok());
    chain.any(|it| authorities.contains(&Name::of(it.issuer())) || authorities.contains(&Name::of(it.subject())))
}

impl ResolvesClientCert for Keys {
    /// As in Java, a client shows no key if it has none of an authority that the server asks for.
    fn resolve(&self, asked_for: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let names = asked_for.iter().filter_map(|der| X509Name::from_der(der).ok());
        let authorities = Vec::from_iter(names.map(|(_, name)| Name::of(&name)));
        self.choose(schemes, |key| authorities.is_empty() || is_of_one_of(key, &authorities))
    }

    fn has_certs(&self) -> bool {
        !self.0.is_empty()
    }
}

impl ResolvesServerCert for Keys {
    /// A key for the host that the client names comes before the others.
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let schemes = hello.signature_schemes();
        if let Some(host) = hello.server_name().and_then(|name| ServerName::try_from(name).ok())
            && let Some(key) = self.choose(schemes, |key| parse(&key.cert[0]).is_ok_and(|leaf| is_named(&leaf, &host)))
        {
            return Some(key);
        }
        // With any key rustls can tell what the two ends do not have in common.
        self.choose(schemes, |_| true).or(self.0.first().cloned())
    }
}
