//! The names that an authority may give out (RFC 5280 §4.2.1.10).

use std::mem::discriminant;
use std::net::IpAddr;

use rustls::CertificateError;
use x509_parser::prelude::{GeneralName, GeneralSubtree, ParsedExtension, X509Certificate};

use crate::causes::refusal;
use crate::certificate::{Name, alternative_names, common_name, is_self_issued, parts};

/// Whether a CN must keep the constraints on hosts, in a certificate that names no other host.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CommonName {
    IsHost,
    IsNoHost,
}

/// Holds the certificates of a `path`, the peer's own first, to the constraints of the authority above them.
pub fn check(
    authority: &X509Certificate<'_>,
    path: &[&X509Certificate<'_>],
    common: CommonName,
) -> Result<(), CertificateError> {
    for extension in authority.extensions() {
        let ParsedExtension::NameConstraints(constraints) = extension.parsed_extension() else { continue };
        if has_distances(extension.value) {
            return Err(refusal(authority, "has name constraints with a minimum or maximum", "issue it without them"));
        }
        let permitted = constraints.permitted_subtrees.as_deref().unwrap_or_default();
        let excluded = constraints.excluded_subtrees.as_deref().unwrap_or_default();
        for (index, issued) in path.iter().enumerate() {
            if index > 0 && is_self_issued(issued) {
                continue;
            }
            let address = common_name(issued).and_then(octets);
            for name in names(issued, common, address.as_deref()) {
                if !is_allowed(&name, permitted, excluded) {
                    let cause = "has a name that the name constraints of an authority above it do not allow";
                    return Err(refusal(
                        issued,
                        cause,
                        "issue it with allowed names; without a host its CN counts as one",
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Whether a subtree has more than its name. The parser does not show that.
fn has_distances(extension: &[u8]) -> bool {
    let mut subtrees = parts(extension).into_iter().flat_map(parts);
    subtrees.any(|subtree| parts(subtree).len() > 1)
}

fn octets(address: &str) -> Option<Vec<u8>> {
    Some(match address.parse().ok()? {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    })
}

/// All names of a certificate, as Java finds them. `address` is its CN, if that is one.
fn names<'a>(issued: &'a X509Certificate<'_>, common: CommonName, address: Option<&'a [u8]>) -> Vec<GeneralName<'a>> {
    let subject = issued.subject();
    let mut names = alternative_names(issued).to_vec();
    if names.is_empty() {
        names.extend(subject.iter_email().filter_map(|it| it.as_str().ok()).map(GeneralName::RFC822Name));
    }
    let as_host =
        address.map(GeneralName::IPAddress).or(common_name(issued).filter(|it| is_host(it)).map(GeneralName::DNSName));
    if let Some(host) = as_host
        && common == CommonName::IsHost
        && !names.iter().any(|name| discriminant(name) == discriminant(&host))
    {
        names.push(host);
    }
    if subject.iter().next().is_some() {
        names.push(GeneralName::DirectoryName(subject.clone()));
    }
    names
}

fn is_host(name: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty() && !label.starts_with('-') && label.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-')
    };
    name.strip_prefix("*.").unwrap_or(name).split('.').all(is_label)
}

/// Only subtrees of the name's own kind count. One that cannot be compared with it refuses it.
fn is_allowed(name: &GeneralName<'_>, permitted: &[GeneralSubtree<'_>], excluded: &[GeneralSubtree<'_>]) -> bool {
    let is_of_kind = |subtree: &&GeneralSubtree<'_>| discriminant(&subtree.base) == discriminant(name);
    if excluded.iter().filter(is_of_kind).any(|subtree| is_within(name, &subtree.base) != Some(false)) {
        return false;
    }
    let mut permitted = permitted.iter().filter(is_of_kind).peekable();
    permitted.peek().is_none() || permitted.any(|subtree| is_within(name, &subtree.base) == Some(true))
}

/// `None` if they cannot be compared.
fn is_within(name: &GeneralName<'_>, base: &GeneralName<'_>) -> Option<bool> {
    Some(match (name, base) {
        (GeneralName::DirectoryName(name), GeneralName::DirectoryName(base)) => {
            Name::of(name).begins_with(&Name::of(base))
        }
        (GeneralName::DNSName(name), GeneralName::DNSName(base)) if !base.is_empty() => {
            is_at(name, base) || is_at(name, &format!(".{base}"))
        }
        (GeneralName::RFC822Name(name), GeneralName::RFC822Name(base)) if base.contains('@') => {
            name.eq_ignore_ascii_case(base)
        }
        (GeneralName::RFC822Name(name), GeneralName::RFC822Name(base)) => is_at(name.rsplit_once('@')?.1, base),
        (GeneralName::URI(name), GeneralName::URI(base)) => {
            let authority = name.split_once("://")?.1.split(['/', '?', '#']).next()?;
            is_at(authority.rsplit('@').next()?.split(':').next()?, base)
        }
        (GeneralName::IPAddress(name), GeneralName::IPAddress(base)) => {
            let (network, mask) = base.split_at(base.len() / 2);
            name.len() == network.len() && (0..name.len()).all(|at| (name[at] ^ network[at]) & mask[at] == 0)
        }
        _ => return None,
    })
}

/// A base with a leading dot means the hosts below it, and any other base that very host.
fn is_at(host: &str, base: &str) -> bool {
    let host = host.to_ascii_lowercase();
    let base = base.to_ascii_lowercase();
    if base.starts_with('.') { host.ends_with(&base) } else { host == base }
}
