//! The search for a path from a peer's certificate to an entry of the trust store (RFC 5280 §6).

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer as Der, UnixTime};
use x509_parser::prelude::X509Certificate;

use super::{constraints, rules};
use crate::causes::refusal;
use crate::certificate::{Name, parse};
use crate::signatures;

/// As in Java: the most certificates that a peer may send, and the most intermediate ones if they are out of order.
const SENT_MAX: usize = 10;
const UNORDERED_MAX: usize = 5;

/// Certificates with equal names could otherwise make the search very long.
const SIGNATURES_MAX: usize = 40;

/// An entry of the trust store.
#[derive(Debug)]
pub struct Anchor {
    pub der: Der<'static>,
    pub subject: Name,
}

struct Search<'a> {
    anchors: &'a [Anchor],
    /// What the peer has sent behind its own certificate.
    sent: &'a [X509Certificate<'a>],
    now: UnixTime,
    /// From the peer's own certificate upwards. Each has signed the one before it.
    path: Vec<&'a X509Certificate<'a>>,
    signatures_left: usize,
    /// Why the first possible issuer would not do.
    first_refusal: Option<CertificateError>,
}

pub fn find(
    anchors: &[Anchor],
    leaf: &X509Certificate<'_>,
    chain: &[Der<'_>],
    now: UnixTime,
) -> Result<(), CertificateError> {
    if chain.len() >= SENT_MAX {
        return Err(refusal(leaf, "comes in a chain of more than 10", "leave out those that it does not need"));
    }
    let sent = chain.iter().map(|der| parse(der)).collect::<Result<Vec<_>, _>>()?;
    let mut search =
        Search { anchors, sent: &sent, now, path: vec![leaf], signatures_left: SIGNATURES_MAX, first_refusal: None };
    if search.reaches_anchor() { Ok(()) } else { Err(search.first_refusal.unwrap_or(CertificateError::UnknownIssuer)) }
}

impl<'a> Search<'a> {
    fn last(&self) -> &'a X509Certificate<'a> {
        self.path.last().expect("a path begins with the peer's certificate")
    }

    /// Whether the path can be completed.
    fn reaches_anchor(&mut self) -> bool {
        let issuer = Name::of(self.last().issuer());
        for anchor in self.anchors {
            if anchor.subject == issuer {
                let judged = self.check_anchor(anchor);
                if self.is_accepted(judged) {
                    return true;
                }
            }
        }
        for (index, next) in self.sent.iter().enumerate() {
            let is_used = self.path.iter().any(|it| it.as_raw() == next.as_raw());
            if is_used || Name::of(next.subject()) != issuer || !self.has_room_for(index) {
                continue;
            }
            let judged = self.check_intermediate(next);
            if self.is_accepted(judged) {
                self.path.push(next);
                if self.reaches_anchor() {
                    return true;
                }
                self.path.pop();
            }
        }
        false
    }

    fn is_accepted(&mut self, judged: Result<(), CertificateError>) -> bool {
        let Err(why) = judged else { return true };
        self.first_refusal.get_or_insert(why);
        false
    }

    /// Whether the path may go on with the certificate that was sent at this place.
    fn has_room_for(&self, index: usize) -> bool {
        let intermediates = &self.path[1..];
        let is_in_order =
            intermediates.iter().map(|it| it.as_raw()).eq(self.sent[..index].iter().map(|it| it.as_raw()));
        is_in_order || intermediates.len() < UNORDERED_MAX
    }

    fn check_anchor(&mut self, anchor: &Anchor) -> Result<(), CertificateError> {
        let anchor = parse(&anchor.der)?;
        self.check_signature(&anchor)?;
        rules::check_anchor(&anchor, self.last())?;
        // Java does not read the constraints of an entry of the trust store. We hold the stated names to them.
        constraints::check(&anchor, &self.path, constraints::CommonName::IsNoHost)
    }

    fn check_intermediate(&mut self, authority: &X509Certificate<'_>) -> Result<(), CertificateError> {
        self.check_signature(authority)?;
        rules::check_intermediate(authority, &self.path[1..], self.now)?;
        constraints::check(authority, &self.path, constraints::CommonName::IsHost)
    }

    fn check_signature(&mut self, issuer: &X509Certificate<'_>) -> Result<(), CertificateError> {
        self.signatures_left = self.signatures_left.checked_sub(1).ok_or(CertificateError::UnknownIssuer)?;
        signatures::check_issued(self.last(), issuer)
    }
}
