//! A reader of DER values that accounts for every byte. `x509_parser` overlooks wrong tag classes and trailing
//! elements, which Java refuses.

use x509_parser::num_bigint::BigUint;

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub const NULL: u8 = 0x05;
pub(crate) const OID: u8 = 0x06;
pub const SEQUENCE: u8 = 0x30;
pub const SET: u8 = 0x31;

/// As in Java.
const OID_BYTES_MAX: usize = 4096;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Value<'a> {
    /// The first byte. For the field `[n]` it is `0x80 + n`, or `0xA0 + n` if the field contains further values.
    pub tag: u8,
    pub body: &'a [u8],
}

/// The values that fill `bytes` exactly.
fn read_all(mut bytes: &[u8]) -> Option<Vec<Value<'_>>> {
    let mut values = Vec::new();
    while !bytes.is_empty() {
        let (&[tag, first], rest) = bytes.split_first_chunk()?;
        let (length, rest) = match first {
            0..=0x7F => (usize::from(first), rest),
            0x81..=0x84 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first - 0x80))?;
                (to_number(digits), rest)
            }
            _ => return None,
        };
        // Java does not read tags of several bytes.
        if tag & 0x1F == 0x1F {
            return None;
        }

        let (body, rest) = rest.split_at_checked(length)?;
        values.push(Value { tag, body });
        bytes = rest;
    }
    Some(values)
}

fn to_number(digits: &[u8]) -> usize {
    digits.iter().fold(0, |number, digit| (number << 8) | usize::from(*digit))
}

pub(crate) fn strip_zeros(digits: &[u8]) -> &[u8] {
    &digits[digits.iter().take_while(|digit| **digit == 0).count()..]
}

pub fn encode(tag: u8, body: &[u8]) -> Vec<u8> {
    let length = body.len().to_be_bytes();
    let digits = strip_zeros(&length);
    match body.len() {
        short @ 0..0x80 => [&[tag, short as u8], body].concat(),
        _ => [&[tag, 0x80 + digits.len() as u8], digits, body].concat(),
    }
}

impl<'a> Value<'a> {
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        let [value] = read_all(bytes)?[..] else { return None };
        Some(value)
    }

    /// Gives an implicitly tagged field the tag of its type.
    pub(crate) const fn retag(self, tag: u8) -> Self {
        Self { tag, body: self.body }
    }

    /// The values within, if it has this tag.
    pub fn elements(self, tag: u8) -> Option<Vec<Self>> {
        if self.tag == tag { read_all(self.body) } else { None }
    }

    /// The fields of a sequence that has exactly `N`.
    pub fn fields<const N: usize>(self) -> Option<[Self; N]> {
        self.elements(SEQUENCE)?.try_into().ok()
    }

    /// An object identifier in dotted form.
    pub(crate) fn oid(self) -> Option<String> {
        let mut arcs = self.body.split_inclusive(|byte| *byte < 0x80);
        let is_padded = arcs.any(|arc| arc[0] == 0x80);
        if self.tag != OID || *self.body.last()? >= 0x80 || is_padded || self.body.len() > OID_BYTES_MAX {
            return None;
        }

        let mut text = String::new();
        for arc in self.body.split_inclusive(|byte| *byte < 0x80) {
            let arc = BigUint::from_radix_be(&Vec::from_iter(arc.iter().map(|byte| byte & 0x7F)), 128)?;
            if text.is_empty() {
                // The first two arcs share one number.
                let first = u32::from(self.body[0] / 40).min(2);
                text = format!("{first}.{}", arc - 40 * first);
            } else {
                text += &format!(".{arc}");
            }
        }
        Some(text)
    }

    /// An integer that is not negative and fits Java's `int`.
    pub fn count(self) -> Option<usize> {
        if self.tag == INTEGER && self.body.len() <= 4 && *self.body.first()? < 0x80 {
            Some(to_number(self.body))
        } else {
            None
        }
    }

    /// A bit string of whole bytes.
    pub(crate) fn bit_string(self) -> Option<&'a [u8]> {
        if self.tag == BIT_STRING { self.body.strip_prefix(&[0]) } else { None }
    }
}
