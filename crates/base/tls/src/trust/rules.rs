//! What each certificate of a path must be, by its place in it.

use rustls::CertificateError;
use rustls::pki_types::UnixTime;
use x509_parser::asn1_rs::{Any, FromBer as _, Tag};
use x509_parser::prelude::{ParsedExtension, X509Certificate, X509Version};

use super::syntax;
use crate::causes::refusal;
use crate::certificate::{find_extension, is_self_issued};
use crate::der::{OCTET_STRING, encode};
use crate::extension_ids as ids;

const ANY_POLICY: &str = "2.5.29.32.0";

/// The extensions that limit the use of a certificate. Java ignores a malformed one unless it is critical; we do not.
const LIMITS: [&str; 8] = [
    ids::BASIC_CONSTRAINTS,
    ids::EXTENDED_KEY_USAGE,
    ids::KEY_USAGE,
    ids::NAME_CONSTRAINTS,
    ids::NETSCAPE_TYPE,
    ids::POLICY_CONSTRAINTS,
    ids::POLICY_MAPPINGS,
    ids::SUBJECT_ALT_NAME,
];

/// What a peer shows its certificate for.
#[derive(Clone, Copy, Debug)]
pub enum Purpose {
    Client,
    Server,
}

fn extensions<'a>(certificate: &'a X509Certificate<'_>) -> impl Iterator<Item = &'a ParsedExtension<'a>> {
    certificate.extensions().iter().map(|extension| extension.parsed_extension())
}

pub(crate) fn check_dates(certificate: &X509Certificate<'_>, now: UnixTime) -> Result<(), CertificateError> {
    match now.as_secs().cast_signed() {
        now if now < certificate.validity().not_before.timestamp() => Err(CertificateError::NotValidYet),
        now if now > certificate.validity().not_after.timestamp() => Err(CertificateError::Expired),
        _ => Ok(()),
    }
}

/// For the peer's own certificate.
pub(crate) fn check_purpose(leaf: &X509Certificate<'_>, purpose: Purpose) -> Result<(), CertificateError> {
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

/// For each certificate that follows the peer's own. Java refuses a malformed critical extension even in an unused
/// certificate, so we refuse those whose syntax we do not check.
pub(crate) fn check_sent(certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
    for extension in certificate.extensions() {
        let id = extension.oid.to_id_string();
        if extension.critical && ids::is_standard_extension(&id) && !is_known(&id) {
            return Err(refuse_critical(certificate, &id));
        }
    }
    Ok(())
}

/// For each certificate below the trust store: nothing that limits its use may go unread.
pub(crate) fn check_extensions(certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
    for extension in certificate.extensions() {
        let id = extension.oid.to_id_string();
        let is_limit = LIMITS.contains(&id.as_str());
        if is_limit {
            syntax::check_extension(certificate, extension)?;
        }

        let is_understood = match extension.parsed_extension() {
            ParsedExtension::PolicyConstraints(limits) if limits.require_explicit_policy.is_some() => {
                let fix = "issue it without that extension";
                return Err(refusal(certificate, "has requireExplicitPolicy, which is not supported", fix));
            }
            // Any policy will do, but Java refuses to overlook a critical text.
            ParsedExtension::CertificatePolicies(policies) => policies.iter().all(|it| it.policy_qualifiers.is_none()),
            ParsedExtension::ParseError { .. } if is_limit || extension.critical => {
                return Err(syntax::malformed(certificate, &format!("extension {id}")));
            }
            _ => is_known(&id) && id != ids::NETSCAPE_TYPE,
        };
        if extension.critical && !is_understood {
            return Err(refuse_critical(certificate, &id));
        }
    }
    Ok(())
}

fn is_known(id: &str) -> bool {
    LIMITS.contains(&id) || id == ids::CERTIFICATE_POLICIES || id == ids::INHIBIT_ANY_POLICY
}

fn refuse_critical(certificate: &X509Certificate<'_>, id: &str) -> CertificateError {
    let cause = format!("has the critical extension {id}, which is not understood");
    refusal(certificate, &cause, "issue it without `critical` there")
}

/// For the entry of the trust store at which a path ends. As in Java, it may have expired.
pub(crate) fn check_anchor(anchor: &X509Certificate<'_>) -> Result<(), CertificateError> {
    // Older versions have no way to say whether they are authorities.
    if anchor.version() == X509Version::V3 {
        check_authority(anchor)?;
    }
    Ok(())
}

/// For a chain in order: the authorityKeyIdentifier of `issued` must refer to this entry of the trust store.
pub(crate) fn check_reference(
    anchor: &X509Certificate<'_>,
    issued: &X509Certificate<'_>,
) -> Result<(), CertificateError> {
    let Some(reference) = find_extension(issued, ids::AUTHORITY_KEY_ID) else { return Ok(()) };
    let key_id = find_extension(anchor, ids::SUBJECT_KEY_ID);

    // Java reads these fields in any order, and also in BER.
    let mut fields = Any::from_ber(reference.value).map_or(&[][..], |(_, sequence)| sequence.data);
    while let Ok((rest, field)) = Any::from_ber(fields) {
        let is_other = match field.tag() {
            Tag(0) => key_id.is_some_and(|own| own.value != encode(OCTET_STRING, field.data)),
            Tag(2) => anchor.version() == X509Version::V3 && field.data != anchor.raw_serial(),
            _ => false,
        };
        if is_other {
            let cause = "refers to a different certificate of its CA than the one in the trust store";
            return Err(refusal(
                issued,
                cause,
                "trust the certificate that its authorityKeyIdentifier names, or issue it again",
            ));
        }
        fields = rest;
    }
    Ok(())
}

/// For a chain out of order: Java finds a root before version 3 only if its validity covers that of `issued`.
pub(crate) fn check_period(anchor: &X509Certificate<'_>, issued: &X509Certificate<'_>) -> Result<(), CertificateError> {
    let dates = [issued.validity().not_before, issued.validity().not_after];
    if anchor.version() != X509Version::V3 && !dates.iter().all(|date| anchor.validity().is_valid_at(*date)) {
        let cause = "is valid outside of the dates of its root, and its chain is out of order";
        return Err(refusal(issued, cause, "send only the certificates of its CAs, from the lowest to the highest"));
    }
    Ok(())
}

/// For an authority that the peer has sent. `below` are the authorities between it and the peer's own certificate.
pub(crate) fn check_intermediate(
    authority: &X509Certificate<'_>,
    below: &[&X509Certificate<'_>],
    now: UnixTime,
) -> Result<(), CertificateError> {
    check_extensions(authority)?;
    check_mappings(authority)?;
    let length_max = check_authority(authority)?;
    if check_dates(authority, now).is_err() {
        return Err(refusal(authority, "of a CA has expired, or is not valid yet", "renew it in the chain"));
    }
    let length = below.iter().filter(|it| !is_self_issued(it)).count();
    if length_max.is_some_and(|most| length > most as usize) {
        let cause = "has more intermediate CAs below it than its pathlen allows";
        return Err(refusal(authority, cause, "issue the certificate from a CA higher in the chain"));
    }
    Ok(())
}

/// RFC 5280 §6.1.4. As in Java, mappings count only in a certificate that has policies.
fn check_mappings(authority: &X509Certificate<'_>) -> Result<(), CertificateError> {
    let has_policies = find_extension(authority, ids::CERTIFICATE_POLICIES).is_some();
    for extension in extensions(authority) {
        let ParsedExtension::PolicyMappings(list) = extension else { continue };
        let mut mapped = list.mappings.iter().flat_map(|it| [&it.issuer_domain_policy, &it.subject_domain_policy]);
        if has_policies && mapped.any(|policy| policy.to_id_string() == ANY_POLICY) {
            return Err(refusal(authority, "maps anyPolicy, which RFC 5280 forbids", "issue it without that mapping"));
        }
    }
    Ok(())
}

/// Returns how many authorities it allows below itself.
fn check_authority(issuer: &X509Certificate<'_>) -> Result<Option<u32>, CertificateError> {
    for extension in [ids::BASIC_CONSTRAINTS, ids::KEY_USAGE].iter().filter_map(|id| find_extension(issuer, id)) {
        syntax::check_extension(issuer, extension)?;
    }

    let fix = "issue the certificate from a CA, or put the certificate itself into the trust store";
    let length_max = match issuer.basic_constraints() {
        Ok(Some(constraints)) if constraints.value.ca => constraints.value.path_len_constraint,
        _ => return Err(refusal(issuer, "has signed another certificate, but is not a CA: it lacks CA:TRUE", fix)),
    };
    match issuer.key_usage() {
        Ok(None) => Ok(length_max),
        Ok(Some(usage)) if usage.value.key_cert_sign() => Ok(length_max),
        _ => Err(refusal(issuer, "has signed another, but its keyUsage lacks keyCertSign", fix)),
    }
}
