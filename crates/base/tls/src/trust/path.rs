//! The search for a path from a peer's certificate to an entry of the trust store (RFC 5280 §6).

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer as Der, UnixTime};
use x509_parser::prelude::X509Certificate;

use super::{constraints, rules};
use crate::causes::{SIGNATURES, refusal};
use crate::certificate::{is_self_issued, parse};
use crate::names::distinguished::Name;
use crate::signatures;

/// As in Java: the most intermediate certificates in a path, if they were sent out of order.
const UNORDERED_MAX: usize = 5;

/// Certificates with equal names could otherwise make the search very long.
const SIGNATURES_MAX: usize = 40;

/// An entry of the trust store.
#[derive(Debug)]
pub struct Anchor {
    pub der: Der<'static>,
    pub subject: Name,
    /// Whether it comes with the operating system. Java accepts SHA-1 only below other CAs.
    pub is_public: bool,
}

struct Search<'a> {
    anchors: &'a [Anchor],
    /// What the peer has sent behind its own certificate.
    sent: &'a [X509Certificate<'a>],
    /// How many of them form the path, if they are in order. Java then tries no other path.
    ordered: Option<usize>,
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
    sent: &[X509Certificate<'_>],
    now: UnixTime,
) -> Result<(), CertificateError> {
    let ordered = count_ordered(anchors, leaf, sent);
    let mut search =
        Search { anchors, sent, ordered, now, path: vec![leaf], signatures_left: SIGNATURES_MAX, first_refusal: None };
    if search.reaches_anchor() { Ok(()) } else { Err(search.first_refusal.unwrap_or(CertificateError::UnknownIssuer)) }
}

/// The number of intermediate certificates, if each names the next as its issuer until the trust store is reached.
fn count_ordered(anchors: &[Anchor], leaf: &X509Certificate<'_>, sent: &[X509Certificate<'_>]) -> Option<usize> {
    let mut issuer = Name::of(leaf.issuer());
    for (index, next) in sent.iter().enumerate() {
        if Name::of(next.subject()) != issuer {
            return None;
        }
        let mut namesakes = anchors.iter().filter(|anchor| anchor.subject == issuer);
        if namesakes.any(|anchor| parse(&anchor.der).is_ok_and(|it| has_same_name_and_key(&it, next))) {
            return Some(index);
        }
        issuer = Name::of(next.issuer());
    }
    if anchors.iter().any(|anchor| anchor.subject == issuer) { Some(sent.len()) } else { None }
}

fn has_same_name_and_key(one: &X509Certificate<'_>, other: &X509Certificate<'_>) -> bool {
    one.public_key().subject_public_key.data == other.public_key().subject_public_key.data
        && Name::of(one.subject()) == Name::of(other.subject())
}

impl<'a> Search<'a> {
    fn last(&self) -> &'a X509Certificate<'a> {
        self.path.last().expect("a path begins with the peer's certificate")
    }

    /// Whether the path can be completed.
    fn reaches_anchor(&mut self) -> bool {
        let issuer = Name::of(self.last().issuer());
        for anchor in self.anchors {
            if anchor.subject == issuer && self.ordered.is_none_or(|count| self.path.len() > count) {
                let judged = self.check_anchor(anchor);
                if self.is_accepted(judged) {
                    return true;
                }
            }
        }
        for (index, next) in self.sent.iter().enumerate() {
            if Name::of(next.subject()) != issuer || !self.may_continue_with(index) {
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
    fn may_continue_with(&self, index: usize) -> bool {
        let next = &self.sent[index];
        let intermediates = self.path.len() - 1;
        match self.ordered {
            None => intermediates < UNORDERED_MAX && !self.has_visited(next) && !self.is_dead_end(),
            Some(count) if index != intermediates || index > count => false,
            // Unlike Java, we accept a former issue of a trusted root (same name and key) if the chain names it.
            Some(count) if index == count => is_self_issued(next) && rules::check_reference(next, self.last()).is_ok(),
            Some(_) => true,
        }
    }

    fn has_visited(&self, certificate: &X509Certificate<'_>) -> bool {
        self.path.iter().any(|it| has_same_name_and_key(it, certificate))
    }

    /// Java's search gives up where one self-issued certificate could follow another.
    fn is_dead_end(&self) -> bool {
        let issuer = Name::of(self.last().issuer());
        let is_trusted = |it: &X509Certificate<'_>| self.anchors.iter().any(|anchor| *anchor.der == *it.as_raw());
        let mut candidates = self.sent.iter().filter(|it| Name::of(it.subject()) == issuer && !self.has_visited(it));
        is_self_issued(self.last()) && candidates.any(|it| is_self_issued(it) && !is_trusted(it))
    }

    fn check_anchor(&mut self, anchor: &Anchor) -> Result<(), CertificateError> {
        let root = parse(&anchor.der)?;
        self.check_signature(&root)?;
        rules::check_anchor(&root)?;
        match self.ordered {
            Some(_) => rules::check_reference(&root, self.last())?,
            None if self.has_visited(&root) || self.is_dead_end() => {
                let cause = "has the name of another certificate in a chain that is out of order";
                return Err(refusal(&root, cause, "send the chain in order"));
            }
            None => rules::check_period(&root, self.last())?,
        }

        for certificate in &self.path {
            if anchor.is_public && signatures::read_algorithm(certificate)?.uses_sha1() {
                return Err(refusal(certificate, "is signed with SHA-1 below a public CA", SIGNATURES));
            }
        }
        constraints::check(&root, &self.path)
    }

    fn check_intermediate(&mut self, authority: &X509Certificate<'_>) -> Result<(), CertificateError> {
        self.check_signature(authority)?;
        rules::check_intermediate(authority, &self.path[1..], self.now)
    }

    fn check_signature(&mut self, issuer: &X509Certificate<'_>) -> Result<(), CertificateError> {
        self.signatures_left = self.signatures_left.checked_sub(1).ok_or(CertificateError::UnknownIssuer)?;
        signatures::check_issued(self.last(), issuer)
    }
}
