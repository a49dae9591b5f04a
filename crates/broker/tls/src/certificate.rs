//! The names in a certificate, as Java writes and compares them.

use std::collections::BTreeSet;
use std::net::IpAddr;

use rustls::CertificateError;
use x509_parser::asn1_rs::{Any, FromDer as _, Tag, ToDer as _};
use x509_parser::prelude::{AttributeTypeAndValue, GeneralName, X509Certificate, X509Name};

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
    match x509_parser::parse_x509_certificate(der) {
        Ok(([], parsed)) => Ok(parsed),
        _ => Err(CertificateError::BadEncoding),
    }
}

/// A value of DER without its tag and its length.
pub fn contents(der: &[u8]) -> &[u8] {
    Any::from_der(der).map_or(&[], |(_, value)| value.data)
}

/// The values in a sequence of DER, each with its tag and its length.
pub fn parts(sequence: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    let mut rest = contents(sequence);
    while let Ok((behind, _)) = Any::from_der(rest) {
        parts.push(&rest[..rest.len() - behind.len()]);
        rest = behind;
    }
    parts
}

/// A subject or an issuer, to be compared: case, blanks and the encoding of a text make no difference.
#[derive(PartialEq, Eq, Debug)]
pub struct Name(Vec<BTreeSet<Attribute>>);

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Attribute {
    id: Vec<u8>,
    value: Vec<u8>,
}

impl Name {
    pub fn of(name: &X509Name<'_>) -> Self {
        Self(name.iter().map(|part| part.iter().map(Attribute::of).collect()).collect())
    }

    pub fn begins_with(&self, start: &Self) -> bool {
        self.0.starts_with(&start.0)
    }
}

impl Attribute {
    fn of(attribute: &AttributeTypeAndValue<'_>) -> Self {
        let raw = attribute.attr_value();
        let value = match attribute.as_str() {
            Ok(text) if matches!(raw.tag(), Tag::PrintableString | Tag::Utf8String) => {
                Vec::from_iter(text.split(' ').filter(|word| !word.is_empty())).join(" ").to_lowercase().into_bytes()
            }
            _ => raw.to_der_vec().unwrap_or_default(),
        };
        Self { id: attribute.attr_type().as_bytes().to_vec(), value }
    }
}

pub fn is_self_issued(certificate: &X509Certificate<'_>) -> bool {
    Name::of(certificate.subject()) == Name::of(certificate.issuer())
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

pub fn alternative_names<'a>(certificate: &'a X509Certificate<'_>) -> &'a [GeneralName<'a>] {
    match certificate.subject_alternative_name() {
        Ok(Some(extension)) => &extension.value.general_names,
        _ => &[],
    }
}

/// The last CN of its subject.
pub fn common_name<'a>(certificate: &'a X509Certificate<'_>) -> Option<&'a str> {
    certificate.subject().iter_common_name().last()?.as_str().ok()
}

pub fn address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes).map(IpAddr::from).or(<[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// The names and addresses of its subjectAltName.
pub fn hosts(certificate: &X509Certificate<'_>) -> BTreeSet<String> {
    let host = |name: &GeneralName<'_>| match *name {
        GeneralName::DNSName(name) => Some(name.to_lowercase()),
        GeneralName::IPAddress(bytes) => address(bytes).map(|address| address.to_string()),
        _ => None,
    };
    alternative_names(certificate).iter().filter_map(host).collect()
}
