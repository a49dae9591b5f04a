//! Reads a certificate and its names.

use std::collections::BTreeSet;

use rustls::CertificateError;
use x509_parser::prelude::{X509Certificate, X509Extension};

use crate::der::{SEQUENCE, Value};
use crate::extension_ids::SUBJECT_ALT_NAME;
use crate::names::distinguished::Name;
use crate::names::general::GeneralName;
use crate::names::hosts::to_address;

pub fn parse(der: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    match x509_parser::parse_x509_certificate(der) {
        Ok(([], parsed)) => Ok(parsed),
        _ => Err(CertificateError::BadEncoding),
    }
}

pub(crate) fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    Name::of(certificate.subject()) == Name::of(certificate.issuer())
}

/// In the form of RFC 2253.
pub fn subject(certificate: &X509Certificate<'_>) -> String {
    Name::of(certificate.subject()).to_string()
}

pub(crate) fn find_extension<'a>(certificate: &'a X509Certificate<'_>, id: &str) -> Option<&'a X509Extension<'a>> {
    certificate.extensions().iter().find(|extension| extension.oid.to_id_string() == id)
}

pub(crate) fn alternative_names(certificate: &X509Certificate<'_>) -> Vec<GeneralName> {
    let names = find_extension(certificate, SUBJECT_ALT_NAME).and_then(|it| Value::parse(it.value)?.elements(SEQUENCE));
    names.into_iter().flatten().map(GeneralName::parse).collect()
}

/// The names and addresses of its subjectAltName.
pub fn hosts(certificate: &X509Certificate<'_>) -> BTreeSet<String> {
    let host = |name| match name {
        GeneralName::Dns(name) => Some(name),
        GeneralName::Address(bytes) => to_address(&bytes).map(|address| address.to_string()),
        _ => None,
    };
    alternative_names(certificate).into_iter().filter_map(host).collect()
}
