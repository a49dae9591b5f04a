//! Distinguished names: subjects, issuers and directory names.

use std::fmt;

use unicode_normalization::UnicodeNormalization as _;
use x509_parser::prelude::X509Name;

use crate::der::{SEQUENCE, SET, Value, encode};

const COMMON_NAME: &str = "2.5.4.3";
const EMAIL_ADDRESS: &str = "1.2.840.113549.1.9.1";

/// RFC 2253 has names for these.
const KEYWORDS: [(&str, &str); 9] = [
    (COMMON_NAME, "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

const UTF8_STRING: u8 = 0x0C;
const PRINTABLE_STRING: u8 = 0x13;
const T61_STRING: u8 = 0x14;
const IA5_STRING: u8 = 0x16;
const GENERAL_STRING: u8 = 0x1B;
const UNIVERSAL_STRING: u8 = 0x1C;
const BMP_STRING: u8 = 0x1E;

/// Names are equal if their canonical forms are. `Display` gives the form of RFC 2253, which is the principal.
#[derive(Clone, Default, Debug)]
pub struct Name {
    /// The relative distinguished names (RDNs), the most specific last.
    rdns: Vec<Vec<Attribute>>,
    canonical: Vec<Vec<String>>,
}

#[derive(Clone, Debug)]
struct Attribute {
    id: String,
    tag: u8,
    bytes: Vec<u8>,
    /// `None` for a type that Java does not read as text, such as NumericString.
    text: Option<String>,
}

impl Name {
    /// `None` if the name is malformed, or has a string that cannot be decoded.
    pub fn parse(name: Value<'_>) -> Option<Self> {
        let mut parsed = Self::default();
        for rdn in name.elements(SEQUENCE)? {
            let attributes = rdn.elements(SET)?.into_iter().map(Attribute::parse).collect::<Option<Vec<_>>>()?;
            let mut canonical = Vec::from_iter(attributes.iter().map(Attribute::canonicalize));
            canonical.sort_unstable();
            parsed.rdns.push(attributes);
            parsed.canonical.push(canonical);
        }
        Some(parsed)
    }

    /// A malformed name counts as empty. A peer that sends one is refused before its names are used.
    pub fn of(name: &X509Name<'_>) -> Self {
        Value::parse(name.as_raw()).and_then(Self::parse).unwrap_or_default()
    }

    pub fn is_empty(&self) -> bool {
        self.rdns.iter().all(Vec::is_empty)
    }

    pub(crate) fn begins_with(&self, start: &Self) -> bool {
        self.canonical.starts_with(&start.canonical)
    }

    /// The CNs of the most specific RDN that has any. `None` stands for a value that is not text.
    pub(crate) fn common_names(&self) -> impl Iterator<Item = Option<&str>> {
        let rdn = self.rdns.iter().rfind(|rdn| rdn.iter().any(|it| it.id == COMMON_NAME));
        rdn.into_iter().flatten().filter(|it| it.id == COMMON_NAME).map(|it| it.text.as_deref())
    }

    /// `None` stands for a value that is not text.
    pub(crate) fn email_addresses(&self) -> impl Iterator<Item = Option<&str>> {
        self.rdns.iter().flatten().filter(|it| it.id == EMAIL_ADDRESS).map(|it| it.text.as_deref())
    }
}

impl PartialEq for Name {
    fn eq(&self, other: &Self) -> bool {
        self.canonical == other.canonical
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rdns = self.rdns.iter().rev().map(|rdn| Vec::from_iter(rdn.iter().map(Attribute::format)).join("+"));
        f.write_str(&Vec::from_iter(rdns).join(","))
    }
}

impl Attribute {
    fn parse(attribute: Value<'_>) -> Option<Self> {
        let [id, Value { tag, body }] = attribute.fields()?;
        let text = match tag {
            UTF8_STRING => Some(str::from_utf8(body).ok()?.to_owned()),
            PRINTABLE_STRING | T61_STRING | IA5_STRING | GENERAL_STRING => {
                Some(body.iter().copied().map(char::from).collect())
            }
            BMP_STRING => {
                let (units, []) = body.as_chunks() else { return None };
                Some(String::from_utf16(&Vec::from_iter(units.iter().copied().map(u16::from_be_bytes))).ok()?)
            }
            UNIVERSAL_STRING => {
                let without_byte_order_mark = body.strip_prefix(&[0, 0, 0xFE, 0xFF]).unwrap_or(body);
                let (units, []) = without_byte_order_mark.as_chunks() else { return None };
                Some(units.iter().map(|unit| char::from_u32(u32::from_be_bytes(*unit))).collect::<Option<_>>()?)
            }
            _ => None,
        };
        Some(Self { id: id.oid()?, tag, bytes: body.to_vec(), text })
    }

    fn keyword(&self) -> Option<&'static str> {
        KEYWORDS.iter().find(|(id, _)| *id == self.id).map(|(_, keyword)| *keyword)
    }

    fn format(&self) -> String {
        match (self.keyword(), &self.text) {
            (Some(keyword), Some(text)) if self.tag != UNIVERSAL_STRING => format!("{keyword}={}", escape(text)),
            _ => self.format_as_hex(),
        }
    }

    fn format_as_hex(&self) -> String {
        let hex: String = encode(self.tag, &self.bytes).iter().map(|byte| format!("{byte:02x}")).collect();
        format!("{}=#{hex}", self.keyword().unwrap_or(&self.id))
    }

    /// The form `X500Principal.CANONICAL`. The order of the steps matters: a no-break space is not trimmed, although
    /// normalization turns it into a space.
    fn canonicalize(&self) -> String {
        let (Some(keyword), Some(text), UTF8_STRING | PRINTABLE_STRING) = (self.keyword(), &self.text, self.tag) else {
            return self.format_as_hex().to_lowercase();
        };

        let mut value = String::new();
        for letter in text.chars() {
            if ",+<>;\"\\".contains(letter) || (letter == '#' && value.is_empty()) {
                value.push('\\');
            }
            if letter != ' ' || !value.ends_with(' ') {
                value.push(letter);
            }
        }
        let value = value.trim_matches(|letter| letter <= ' ');
        format!("{keyword}={value}").to_uppercase().to_lowercase().nfkd().collect()
    }
}

fn escape(text: &str) -> String {
    let blanks = [' ', '\r'];
    let inner = text.len() - text.trim_start_matches(blanks).len()..text.trim_end_matches(blanks).len();
    let letter = |(at, letter)| match letter {
        '\0' => r"\00".to_owned(),
        _ if ",=+<>#;\"\\".contains(letter) || !inner.contains(&at) => format!(r"\{letter}"),
        _ => letter.to_string(),
    };
    text.char_indices().map(letter).collect()
}
