//! Java's JKS: a list of entries, and behind it a SHA-1 of the password and of that list.

use pkcs8::der::Decode as _;
use pkcs8::der::asn1::AnyRef;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use sha1::{Digest as _, Sha1};

use crate::content::{Content, Unreadable};

pub const MAGIC: &[u8] = b"\xfe\xed\xfe\xed";
const DIGEST: usize = 20;

/// Without the store's password nothing is verified, and without the key's, keys are left out.
pub fn read(file: &[u8], password: Option<&str>, key_password: Option<&str>) -> Result<Content, Unreadable> {
    let (list, sum) = file.split_last_chunk::<DIGEST>().ok_or(Unreadable::Damaged)?;
    let (mut content, keys) = entries(Input(list)).ok_or(Unreadable::Damaged)?;
    if password.is_some_and(|password| digest(password, &[b"Mighty Aphrodite", list].concat()) != *sum) {
        return Err(Unreadable::StorePassword);
    }
    if let Some(password) = key_password
        && !keys.is_empty()
    {
        content.keys.extend(keys.into_iter().filter_map(|key| recovered(key, password)));
        if content.keys.is_empty() {
            return Err(Unreadable::KeyPassword);
        }
    }
    Ok(content)
}

/// The certificates, and the protected keys.
fn entries(mut input: Input<'_>) -> Option<(Content, Vec<&[u8]>)> {
    let mut content = Content::default();
    let mut keys = Vec::new();
    input.take(MAGIC.len())?;
    input.number(4).filter(|version| *version == 2)?;
    for _ in 0..input.number(4)? {
        let is_key = input.number(4)? == 1;
        let _alias = input.sized(2)?;
        let _date = input.take(8)?;
        let mut certificates = 1;
        if is_key {
            keys.push(input.sized(4)?);
            certificates = input.number(4)?;
        }
        for index in 0..certificates {
            let _kind = input.sized(2)?;
            let list = if index == 0 { &mut content.certificates } else { &mut content.of_chains };
            list.push(CertificateDer::from(input.sized(4)?.to_vec()));
        }
    }
    Some((content, keys))
}

/// A key lies between a salt and a checksum, masked with the digests that follow from salt and password.
fn recovered(protected: &[u8], password: &str) -> Option<PrivateKeyDer<'static>> {
    let fields = Vec::<AnyRef<'_>>::from_der(protected).ok()?;
    let (salt, rest) = fields.get(1)?.value().split_first_chunk::<DIGEST>()?;
    let (masked, sum) = rest.split_last_chunk::<DIGEST>()?;
    let mask = std::iter::successors(Some(*salt), |last| Some(digest(password, last))).skip(1).flatten();
    let key: Vec<u8> = masked.iter().zip(mask).map(|(byte, mask)| byte ^ mask).collect();
    (digest(password, &key) == *sum).then(|| PrivateKeyDer::Pkcs8(key.into()))
}

fn digest(password: &str, bytes: &[u8]) -> [u8; DIGEST] {
    let password: Vec<u8> = password.encode_utf16().flat_map(u16::to_be_bytes).collect();
    Sha1::new().chain_update(password).chain_update(bytes).finalize().into()
}

struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    fn number(&mut self, width: usize) -> Option<usize> {
        Some(self.take(width)?.iter().fold(0, |number, byte| number << 8 | usize::from(*byte)))
    }

    /// Bytes behind their length.
    fn sized(&mut self, width: usize) -> Option<&'a [u8]> {
        let len = self.number(width)?;
        self.take(len)
    }
}
