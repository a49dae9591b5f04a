//! The names in a certificate, as Java writes them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustls::CertificateError;
use x509_parser::asn1_rs::{Tag, ToDer as _};
use x509_parser::prelude::{AttributeTypeAndValue, GeneralName, X509Certificate};

/// RFC 2253 has names for these.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

pub fn parse(der: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    x509_parser::parse_x509_certificate(der).map(|(_, parsed)| parsed).map_err(|_| CertificateError::BadEncoding)
}

/// In the form of RFC 2253.
pub fn subject(certificate: &X509Certificate<'_>) -> String {
    let parts = certificate.subject().iter().map(|part| part.iter().map(attribute).collect::<Vec<_>>().join("+"));
    let mut parts: Vec<String> = parts.collect();
    parts.reverse();
    parts.join(",")
}

fn attribute(it: &AttributeTypeAndValue<'_>) -> String {
    let id = it.attr_type().to_id_string();
    let keyword = KEYWORDS.iter().find(|(known, _)| *known == id).map(|(_, keyword)| *keyword);
    let value = it.attr_value();
    let text = match value.tag() {
        Tag::T61String => Some(value.data.iter().copied().map(char::from).collect()),
        Tag::BmpString => char::decode_utf16(value.data.as_chunks().0.iter().copied().map(u16::from_be_bytes))
            .map(Result::ok)
            .collect(),
        _ => it.as_str().ok().map(str::to_owned),
    };
    if let (Some(keyword), Some(text)) = (keyword, text) {
        return format!("{keyword}={}", escaped(&text));
    }
    let hex: String = value.to_der_vec().unwrap_or_default().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("{}=#{hex}", keyword.unwrap_or(&id))
}

fn escaped(text: &str) -> String {
    let inner = text.len() - text.trim_start_matches(' ').len()..text.trim_end_matches(' ').len();
    let letter = |(at, letter)| match letter {
        '\0' => r"\00".to_owned(),
        _ if ",=+<>#;\"\\".contains(letter) || !inner.contains(&at) => format!(r"\{letter}"),
        _ => letter.to_string(),
    };
    text.char_indices().map(letter).collect()
}

/// The names and addresses of its subjectAltName.
pub fn hosts(certificate: &X509Certificate<'_>) -> BTreeSet<String> {
    let host = |name: &GeneralName<'_>| match *name {
        GeneralName::DNSName(name) => Some(name.to_lowercase()),
        GeneralName::IPAddress(bytes) => {
            let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            short.or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok().map(|address| address.to_string())
        }
        _ => None,
    };
    let extension = certificate.subject_alternative_name().ok().flatten();
    extension.iter().flat_map(|it| &it.value.general_names).filter_map(host).collect()
}

/// Whether it has no DNS name, and this one as its CN. Java accepts that.
pub fn has_only_common_name(certificate: &X509Certificate<'_>, host: &str) -> bool {
    let common = certificate.subject().iter_common_name().last().and_then(|it| it.as_str().ok());
    let is_host = |common: &str| match common.strip_prefix("*.").zip(host.split_once('.')) {
        Some((domain, (_, of_host))) => domain.eq_ignore_ascii_case(of_host),
        None => common.eq_ignore_ascii_case(host),
    };
    common.is_some_and(is_host) && hosts(certificate).iter().all(|name| name.parse::<IpAddr>().is_ok())
}
