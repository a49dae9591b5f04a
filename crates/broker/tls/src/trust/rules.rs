//! What each certificate of a path must be, by its place in it.

use rustls::CertificateError;
use rustls::pki_types::UnixTime;
use x509_parser::prelude::{ParsedExtension, X509Certificate, X509Version};

use crate::causes::refusal;
use crate::certificate::is_self_issued;

/// What a peer shows its certificate for.
#[derive(Clone, Copy, Debug)]
pub enum Purpose {
    Client,
    Server,
}

fn extensions<'a>(certificate: &'a X509Certificate<'_>) -> impl Iterator<Item = &'a ParsedExtension<'a>> {
    certificate.extensions().iter().map(|extension| extension.parsed_extension())
}

pub fn check_dates(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), CertificateError> {
    match now.as_secs().cast_signed() {
        now if now < certificate.validity().not_before.timestamp() => Err(CertificateError::NotValidYet),
        now if now > certificate.validity().not_after.timestamp() => Err(CertificateError::Expired),
        _ => Ok(()),
    }
}

/// For the peer's own certificate.
pub fn check_purpose(leaf: &X509Certificate<'_>, purpose: Purpose) -> Result<(), CertificateError> {
    for extension in extensions(leaf) {
        match (extension, purpose) {
            (ParsedExtension::KeyUsage(usage), _) if !usage.digital_signature() => {
                return Err(refusal(leaf, "may not sign a handshake", "its keyUsage needs digitalSignature"));
            }
            (ParsedExtension::ExtendedKeyUsage(usage), Purpose::Client) if !usage.any && !usage.client_auth => {
                return Err(CertificateError::InvalidPurpose);
            }
            (ParsedExtension::ExtendedKeyUsage(usage), Purpose::Server) if !usage.any && !usage.server_auth => {
                return Err(CertificateError::InvalidPurpose);
            }
            (ParsedExtension::NSCertType(kind), Purpose::Client) if !kind.ssl_client() => {
                return Err(refusal(leaf, "has an nsCertType without `client`", "issue it without that extension"));
            }
            (ParsedExtension::NSCertType(kind), Purpose::Server) if !kind.ssl_server() => {
                return Err(refusal(leaf, "has an nsCertType without `server`", "issue it without that extension"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// For each certificate below the trust store: nothing that limits its use may go unread.
pub fn check_extensions(certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
    let all = certificate.extensions();
    let has_critical_names = matches!(certificate.subject_alternative_name(), Ok(Some(names)) if names.critical);
    if certificate.subject().iter().next().is_none() && !has_critical_names {
        return Err(refusal(certificate, "has no subject", "issue it with one"));
    }
    if certificate.version() != X509Version::V3 && !all.is_empty() {
        return Err(CertificateError::BadEncoding);
    }
    for (index, extension) in all.iter().enumerate() {
        let id = &extension.oid;
        let cure = "issue it without that extension";
        if all[..index].iter().any(|earlier| earlier.oid == *id) {
            return Err(refusal(certificate, &format!("has the extension {id} twice"), "issue it with one of them"));
        }
        let is_understood = match extension.parsed_extension() {
            ParsedExtension::PolicyConstraints(limits) if limits.require_explicit_policy.is_some() => {
                return Err(refusal(certificate, "has requireExplicitPolicy, which is not supported", cure));
            }
            // Any policy will do, but Java refuses to overlook a critical text.
            ParsedExtension::CertificatePolicies(policies) => policies.iter().all(|it| it.policy_qualifiers.is_none()),
            ParsedExtension::BasicConstraints(_)
            | ParsedExtension::ExtendedKeyUsage(_)
            | ParsedExtension::InhibitAnyPolicy(_)
            | ParsedExtension::KeyUsage(_)
            | ParsedExtension::NameConstraints(_)
            | ParsedExtension::PolicyConstraints(_)
            | ParsedExtension::PolicyMappings(_)
            | ParsedExtension::SubjectAlternativeName(_) => true,
            ParsedExtension::ParseError { .. } if is_limit(&id.to_id_string()) => {
                return Err(refusal(
                    certificate,
                    &format!("has an extension {id} that cannot be read"),
                    "issue it anew",
                ));
            }
            _ => false,
        };
        if extension.critical && !is_understood {
            let cause = format!("has the critical extension {id}, which is not understood");
            return Err(refusal(certificate, &cause, "issue it without `critical` there"));
        }
    }
    Ok(())
}

/// The usages, the alternative names, the constraints, and nsCertType.
fn is_limit(id: &str) -> bool {
    ["2.5.29.15", "2.5.29.37", "2.5.29.17", "2.5.29.19", "2.5.29.30", "2.5.29.36", "2.16.840.1.113730.1.1"]
        .contains(&id)
}

/// For the entry of the trust store that has signed `issued`. As in Java, its dates do not count.
pub fn check_anchor(anchor: &X509Certificate<'_>, issued: &X509Certificate<'_>) -> Result<(), CertificateError> {
    // Older versions have no way to say whether they are authorities.
    if anchor.version() != X509Version::V3 {
        return Ok(());
    }
    check_authority(anchor)?;
    for extension in extensions(issued) {
        let ParsedExtension::AuthorityKeyIdentifier(named) = extension else { continue };
        let is_other_serial = named.authority_cert_serial.is_some_and(|serial| serial != anchor.raw_serial());
        let is_other_key = extensions(anchor).any(|it| match (it, &named.key_identifier) {
            (ParsedExtension::SubjectKeyIdentifier(own), Some(named)) => own != named,
            _ => false,
        });
        if is_other_serial || is_other_key {
            let cause = "names another certificate of its authority than that in the trust store";
            return Err(refusal(issued, cause, "trust the one of its authorityKeyIdentifier, or issue it anew"));
        }
    }
    Ok(())
}

/// For an authority that the peer has sent. `below` are the authorities between it and the peer's own certificate.
pub fn check_intermediate(
    authority: &X509Certificate<'_>,
    below: &[&X509Certificate<'_>],
    now: UnixTime,
) -> Result<(), CertificateError> {
    check_extensions(authority)?;
    let length_max = check_authority(authority)?;
    if check_dates(authority, now).is_err() {
        return Err(refusal(authority, "of an authority has expired, or is not valid yet", "renew it in the chain"));
    }
    let length = below.iter().filter(|it| !is_self_issued(it)).count();
    if length_max.is_some_and(|most| length > most as usize) {
        let cause = "has more authorities below it than its pathlen allows";
        return Err(refusal(authority, cause, "let a higher authority issue the certificate"));
    }
    Ok(())
}

/// Returns how many authorities it allows below itself.
fn check_authority(issuer: &X509Certificate<'_>) -> Result<Option<u32>, CertificateError> {
    let cure = "let an authority issue the certificate, or put the certificate itself into the trust store";
    let length_max = match issuer.basic_constraints() {
        Ok(Some(constraints)) if constraints.value.ca => constraints.value.path_len_constraint,
        _ => return Err(refusal(issuer, "has signed another, but is no authority: it lacks CA:TRUE", cure)),
    };
    match issuer.key_usage() {
        Ok(None) => Ok(length_max),
        Ok(Some(usage)) if usage.value.key_cert_sign() => Ok(length_max),
        _ => Err(refusal(issuer, "has signed another, but its keyUsage lacks keyCertSign", cure)),
    }
}
