//! The names that a CA may issue certificates for (RFC 5280 §4.2.1.10).

use rustls::CertificateError;
use x509_parser::prelude::X509Certificate;

use super::subtrees::Subtrees;
use crate::causes::refusal;
use crate::certificate::{alternative_names, find_extension, is_self_issued};
use crate::der::Value;
use crate::extension_ids::NAME_CONSTRAINTS;
use crate::names::distinguished::Name;
use crate::names::general::GeneralName;

/// Whether a CN must keep the constraints on hosts, in a certificate that names no other host.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CommonName {
    IsHost,
    IsNoHost,
}

/// Checks a complete `path`, which begins with the peer's own certificate and ends below `anchor`.
pub fn check(anchor: &X509Certificate<'_>, path: &[&X509Certificate<'_>]) -> Result<(), CertificateError> {
    // Java does not read the constraints of an entry of the trust store. We apply them to the stated names.
    if let Some(subtrees) = read_subtrees(anchor)? {
        check_names(&subtrees, path, CommonName::IsNoHost)?;
    }

    let mut inherited: Option<Subtrees> = None;
    for (index, certificate) in path.iter().enumerate().rev() {
        let Some(own) = read_subtrees(certificate)? else { continue };
        let below = &path[..index];
        check_names(&own, below, CommonName::IsHost)?;
        // Java ignores such an extension. It is not critical, or the syntax check would have refused it.
        if own.has_malformed_base() {
            continue;
        }

        let Some(upper) = inherited else {
            inherited = Some(own);
            continue;
        };
        inherited = upper.combine(&own).filter(|both| check_names(both, below, CommonName::IsHost).is_ok());
        if inherited.is_none() {
            let cause = "has name constraints that Java cannot combine with those of a CA above it";
            return Err(refusal(certificate, cause, "constrain only one of them, or give both the same subtrees"));
        }
    }
    Ok(())
}

fn read_subtrees(certificate: &X509Certificate<'_>) -> Result<Option<Subtrees>, CertificateError> {
    let Some(extension) = find_extension(certificate, NAME_CONSTRAINTS) else { return Ok(None) };
    match Value::parse(extension.value).and_then(Subtrees::parse) {
        Some(subtrees) => Ok(Some(subtrees)),
        None => {
            Err(refusal(certificate, "has a malformed name constraint", "issue it again, without a minimum or maximum"))
        }
    }
}

fn check_names(subtrees: &Subtrees, path: &[&X509Certificate<'_>], common: CommonName) -> Result<(), CertificateError> {
    for (index, issued) in path.iter().enumerate() {
        if index > 0 && is_self_issued(issued) {
            continue;
        }
        if !list_names(issued, common)?.iter().all(|name| subtrees.allows(name)) {
            let cause = "has a name that the name constraints of a CA in its chain do not allow";
            let fix = "issue it with allowed names; without a host in a valid subjectAltName, its CN counts as one";
            return Err(refusal(issued, cause, fix));
        }
    }
    Ok(())
}

/// All names of a certificate that constraints apply to.
fn list_names(issued: &X509Certificate<'_>, common: CommonName) -> Result<Vec<GeneralName>, CertificateError> {
    let subject = Name::of(issued.subject());
    let stated = alternative_names(issued);
    // One malformed name makes Java ignore the whole extension, and use the subject instead. We check both.
    let seen_by_java = if stated.iter().any(GeneralName::is_malformed) { &[] } else { &stated[..] };

    let mut names = Vec::new();
    if seen_by_java.is_empty() {
        for address in subject.email_addresses() {
            let unreadable = || refusal(issued, "has a malformed emailAddress", "encode it as IA5String");
            names.extend(GeneralName::from_email(address.ok_or_else(unreadable)?));
        }
    }
    if common == CommonName::IsHost {
        let hosts = subject.common_names().flatten().filter_map(GeneralName::from_common_name);
        names.extend(hosts.filter(|host| !seen_by_java.iter().any(|name| name.has_form_of(host))));
    }
    if !subject.is_empty() {
        names.push(GeneralName::Directory(subject));
    }
    names.extend(stated);
    Ok(names)
}
