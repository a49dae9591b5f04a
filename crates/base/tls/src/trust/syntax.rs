//! Whether a certificate is well-formed. Java parses all certificates that a peer sends, also those that no path needs.

use std::collections::BTreeSet;

use rustls::CertificateError;
use x509_parser::prelude::{X509Certificate, X509Extension};

use super::subtrees::Subtrees;
use crate::causes::refusal;
use crate::certificate::find_extension;
use crate::der::{BIT_STRING, BOOLEAN, INTEGER, OCTET_STRING, SEQUENCE, Value};
use crate::extension_ids as ids;
use crate::names::distinguished::Name;
use crate::names::general::GeneralName;
use crate::signatures::algorithm::Identifier;
use crate::signatures::{read_algorithm, read_key};

const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;

pub fn check(certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
    check_fields(certificate)?;
    read_key(certificate)?;

    let mut seen = BTreeSet::new();
    for extension in certificate.extensions() {
        if !seen.insert(extension.oid.as_bytes()) {
            let cause = format!("has the extension {} twice", extension.oid);
            return Err(refusal(certificate, &cause, "issue it again without the duplicate"));
        }
        if extension.critical {
            check_extension(certificate, extension)?;
        }
    }

    let has_critical_names = find_extension(certificate, ids::SUBJECT_ALT_NAME).is_some_and(|it| it.critical);
    if Name::of(certificate.subject()).is_empty() && !has_critical_names {
        return Err(refusal(certificate, "has no subject", "issue it with one"));
    }
    Ok(())
}

pub fn malformed(certificate: &X509Certificate<'_>, part: &str) -> CertificateError {
    refusal(certificate, &format!("has a malformed {part}"), "issue it again, encoded as RFC 5280 requires")
}

fn check_fields(certificate: &X509Certificate<'_>) -> Result<(), CertificateError> {
    let structure = || malformed(certificate, "structure");
    let [signed, outer, signature] =
        Value::parse(certificate.as_raw()).and_then(Value::fields).ok_or_else(structure)?;
    let fields = signed.elements(SEQUENCE).ok_or_else(structure)?;
    let (version, fields) = match &fields[..] {
        [Value { tag: 0xA0, body }, rest @ ..] => (Value::parse(body).and_then(Value::count).map(|it| it + 1), rest),
        all => (Some(1), all),
    };
    let [serial, inner, issuer, validity, subject, _key, ref optional @ ..] = *fields else { return Err(structure()) };

    let (unique_ids, extensions) = match optional {
        [before @ .., Value { tag: 0xA3, body }] if version == Some(3) => (before, count_extensions(body)),
        all => (all, Some(0)),
    };
    let tags = Vec::from_iter(unique_ids.iter().map(|id| id.tag));
    let fits_version = matches!((version, &tags[..]), (Some(1..=3), []) | (Some(2 | 3), [0x81 | 0x82] | [0x81, 0x82]));
    let algorithm = Identifier::parse(outer);
    for (part, is_valid) in [
        ("structure for its version", fits_version),
        ("serial number", serial.tag == INTEGER && !serial.body.is_empty()),
        ("issuer", Name::parse(issuer).is_some_and(|name| !name.is_empty())),
        ("validity", validity.fields().is_some_and(|[start, end]| is_time(start) && is_time(end))),
        ("subject", Name::parse(subject).is_some()),
        ("unique identifier", unique_ids.iter().all(|id| is_bit_string(id.retag(BIT_STRING)))),
        ("extension list", extensions == Some(certificate.extensions().len())),
        ("pair of signature algorithm fields", algorithm.is_some() && algorithm == Identifier::parse(inner)),
        ("signature", signature.bit_string().is_some()),
    ] {
        if !is_valid {
            return Err(malformed(certificate, part));
        }
    }

    // An unused certificate may have any algorithm, but Java parses its parameters.
    if algorithm.is_some_and(|it| it.parameter.is_some()) {
        read_algorithm(certificate)?;
    }
    Ok(())
}

/// `None` unless each extension consists of an identifier, an optional flag and a value.
fn count_extensions(list: &[u8]) -> Option<usize> {
    let extensions = Value::parse(list)?.elements(SEQUENCE)?;
    for extension in &extensions {
        match extension.elements(SEQUENCE)?[..] {
            [id, value] | [id, Value { tag: BOOLEAN, body: [_] }, value] if value.tag == OCTET_STRING => id.oid()?,
            _ => return None,
        };
    }
    Some(extensions.len())
}

/// `x509_parser` has checked the ranges of the numbers.
fn is_time(time: Value<'_>) -> bool {
    let digits = time.body.iter().take_while(|byte| byte.is_ascii_digit()).count();
    match (time.tag, digits, &time.body[digits..]) {
        (UTC_TIME, 10 | 12, b"Z") | (GENERALIZED_TIME, 12 | 14, b"Z") => true,
        (GENERALIZED_TIME, 14, [b'.', fraction @ .., b'Z']) => {
            !fraction.is_empty() && fraction.iter().all(u8::is_ascii_digit)
        }
        _ => false,
    }
}

/// Checks the value of an extension that path validation reads. Any other extension passes.
pub(crate) fn check_extension(
    certificate: &X509Certificate<'_>,
    extension: &X509Extension<'_>,
) -> Result<(), CertificateError> {
    let id = extension.oid.to_id_string();
    let is_valid: fn(Value<'_>) -> bool = match id.as_str() {
        ids::KEY_USAGE | ids::NETSCAPE_TYPE => is_bit_string,
        ids::SUBJECT_ALT_NAME if extension.critical => {
            |it| !it.body.is_empty() && is_list_of(it, |name| !GeneralName::parse(name).is_malformed())
        }
        ids::SUBJECT_ALT_NAME => |it| it.elements(SEQUENCE).is_some(),
        ids::BASIC_CONSTRAINTS => is_basic_constraints,
        ids::NAME_CONSTRAINTS if extension.critical => {
            |it| Subtrees::parse(it).is_some_and(|subtrees| !subtrees.has_malformed_base())
        }
        ids::NAME_CONSTRAINTS => |it| Subtrees::parse(it).is_some(),
        ids::CERTIFICATE_POLICIES => |it| is_list_of(it, is_policy),
        ids::POLICY_MAPPINGS => |it| is_list_of(it, |pair| pair.fields().is_some_and(|[a, b]| is_oid(a) && is_oid(b))),
        ids::POLICY_CONSTRAINTS => is_policy_constraints,
        ids::EXTENDED_KEY_USAGE => |it| is_list_of(it, is_oid),
        ids::INHIBIT_ANY_POLICY => |it| it.count().is_some(),
        _ => return Ok(()),
    };
    if Value::parse(extension.value).is_some_and(is_valid) {
        Ok(())
    } else {
        Err(malformed(certificate, &format!("extension {id}")))
    }
}

fn is_list_of(list: Value<'_>, is_valid: fn(Value<'_>) -> bool) -> bool {
    list.elements(SEQUENCE).is_some_and(|elements| elements.into_iter().all(is_valid))
}

fn is_oid(value: Value<'_>) -> bool {
    value.oid().is_some()
}

fn is_bit_string(value: Value<'_>) -> bool {
    match (value.tag, value.body) {
        (BIT_STRING, [0, ..]) => true,
        (BIT_STRING, [unused @ 1..8, .., last]) => last.trailing_zeros() >= u32::from(*unused),
        _ => false,
    }
}

fn is_basic_constraints(value: Value<'_>) -> bool {
    match value.elements(SEQUENCE).as_deref() {
        Some([] | [Value { tag: BOOLEAN, body: [_] }]) => true,
        Some([length] | [Value { tag: BOOLEAN, body: [_] }, length]) => length.count().is_some(),
        _ => false,
    }
}

fn is_policy(policy: Value<'_>) -> bool {
    match policy.elements(SEQUENCE).as_deref() {
        Some(&[id]) => is_oid(id),
        Some(&[id, qualifiers]) if !qualifiers.body.is_empty() => {
            is_oid(id) && is_list_of(qualifiers, |it| it.fields().is_some_and(|[kind, _]| is_oid(kind)))
        }
        _ => false,
    }
}

fn is_policy_constraints(value: Value<'_>) -> bool {
    let Some(fields) = value.elements(SEQUENCE) else { return false };
    let tags = Vec::from_iter(fields.iter().map(|field| field.tag));
    matches!(tags[..], [] | [0x80 | 0x81] | [0x80, 0x81]) && fields.iter().all(|it| it.retag(INTEGER).count().is_some())
}
