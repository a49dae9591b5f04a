//! The key store and the trust store that properties name. A file's bytes tell its format, whatever its `type` is.

use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error as Pkcs12Error;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use security::{Mistake, Scope};

use crate::causes::TOO_WEAK;
use crate::certificate::parse;
use crate::content::{Content, Unreadable};
use crate::{jks, pem};

pub const BYTES_MAX: u64 = 4 << 20;

const KEY_PASSWORD: &str = "ssl.key.password";
const CONVERT: &str = "convert it: keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12";

#[expect(clippy::disallowed_methods, reason = "TLS lies below the seam")]
pub fn read(path: &str) -> Result<Vec<u8>, String> {
    match std::fs::metadata(path) {
        Ok(known) if !known.is_file() => Err("it is no regular file".to_owned()),
        Ok(known) if known.len() > BYTES_MAX => Err("it is larger than 4 MiB".to_owned()),
        _ => std::fs::read(path).map_err(|error| error.to_string()),
    }
}

/// The key with its chain. `None` if no key store is named.
pub fn identity(scope: &Scope<'_>) -> Result<Option<CertifiedKey>, Mistake> {
    let password = scope.text(KEY_PASSWORD).or(scope.text("ssl.keystore.password")).unwrap_or_default();
    let texts = ["ssl.keystore.key", "ssl.keystore.certificate.chain"];
    let Some((content, property)) = open(scope, "ssl.keystore", &texts, Some(password))? else { return Ok(None) };
    let mistake = |cause, cure| scope.mistake(&property, cause, cure);
    if content.keys.is_empty() {
        return Err(mistake("it has no private key", "a key store has a key and its certificate, in PEM too"));
    }
    let key = content.keys.iter().find_map(|key| any_supported_type(key).ok());
    let key = key.ok_or_else(|| mistake("its key cannot be used", TOO_WEAK))?;
    let all = content.certificates.iter().chain(&content.of_chains);
    let mut others: Vec<_> = all.filter_map(|der| Some((der, parse(der).ok()?))).collect();
    let mut next = others.iter().position(|(_, it)| key.public_key().is_some_and(|own| *own == *it.public_key().raw));
    let mut chain = Vec::new();
    while let Some((der, last)) = next.map(|index| others.remove(index)) {
        chain.push(der.clone());
        next = others.iter().position(|(_, it)| it.subject() == last.issuer() && it.subject() != last.subject());
    }
    if chain.is_empty() {
        return Err(mistake("it has no certificate of its key", "add the certificate that was issued for this key"));
    }
    Ok(Some(CertifiedKey::new(chain, key)))
}

/// `None` if no trust store is named.
pub fn trusted(scope: &Scope<'_>) -> Result<Option<Vec<CertificateDer<'static>>>, Mistake> {
    Ok(open(scope, "ssl.truststore", &["ssl.truststore.certificates"], None)?.map(|(content, _)| content.certificates))
}

/// The same, or else the authorities of this machine.
pub fn trusted_or_common(scope: &Scope<'_>) -> Result<Vec<CertificateDer<'static>>, Mistake> {
    Ok(trusted(scope)?.unwrap_or_else(|| rustls_native_certs::load_native_certs().certs))
}

/// Reads the PEM of the properties `texts`, or else a file. Also returns the property that names it.
fn open(
    scope: &Scope<'_>,
    store: &str,
    texts: &[&str],
    key_password: Option<&str>,
) -> Result<Option<(Content, String)>, Mistake> {
    let (location, password) = (format!("{store}.location"), format!("{store}.password"));
    // A listener's own file wins over the common text.
    let source = if scope.own().text(&location).is_some() { scope.own() } else { scope.clone() };
    let (bytes, property) = match (source.text(texts[0]), source.text(&location)) {
        (Some(_), _) => {
            (texts.iter().filter_map(|name| scope.text(name)).collect::<String>().into(), texts[0].to_owned())
        }
        (None, Some(path)) => {
            let cure = "a relative path begins in the working directory";
            (read(path).map_err(|why| scope.mistake(&location, format!("it cannot be read: {why}"), cure))?, location)
        }
        (None, None) => return Ok(None),
    };
    let content = content(&bytes, scope.text(&password), key_password).map_err(|why| match why {
        Unreadable::StorePassword if scope.text(&password).is_none() => {
            scope.mistake(&password, "it is not set", "give the store's password")
        }
        Unreadable::KeyPassword if scope.text(KEY_PASSWORD).is_none() => scope.mistake(
            KEY_PASSWORD,
            "it is not set, and the key has a password of its own",
            "give the key's password",
        ),
        Unreadable::StorePassword => {
            scope.mistake(&password, "it does not open the store", "give the store's password")
        }
        Unreadable::KeyPassword => scope.mistake(KEY_PASSWORD, "it does not open the key", "give the key's password"),
        Unreadable::Damaged => {
            scope.mistake(&property, "it is not a whole JKS, PKCS12 or PEM", "copy it again, as a binary file")
        }
        Unreadable::Unsupported(what, cure) => scope.mistake(&property, format!("it has {what}"), cure),
    })?;
    Ok(Some((content, property)))
}

pub fn content(bytes: &[u8], password: Option<&str>, key_password: Option<&str>) -> Result<Content, Unreadable> {
    match bytes {
        _ if bytes.starts_with(jks::MAGIC) => jks::read(bytes, password, key_password),
        [0xce, 0xce, 0xce, 0xce, ..] => Err(Unreadable::Unsupported("the format JCEKS", CONVERT)),
        [0x30, 0x80, ..] => Err(Unreadable::Unsupported("PKCS12 in the encoding BER", CONVERT)),
        [0x30, 0x81..=0x84, ..] if parse(bytes).is_ok() => {
            Ok(Content { certificates: vec![bytes.to_vec().into()], ..Content::default() })
        }
        [0x30, 0x81..=0x84, ..] => pkcs12(bytes, password.unwrap_or_default()),
        _ => match problem::decode(bytes) {
            Ok(decoded) if decoded.text.contains("-----BEGIN ") => pem::read(&decoded.text, key_password),
            _ => Err(Unreadable::Damaged),
        },
    }
}

fn pkcs12(bytes: &[u8], password: &str) -> Result<Content, Unreadable> {
    let archive = Pkcs12Archive::from_pkcs12(bytes, password).map_err(|error| match error {
        Pkcs12Error::MacError(_) => Unreadable::StorePassword,
        Pkcs12Error::DerError(_) => Unreadable::Damaged,
        _ => Unreadable::Unsupported("an unusual cipher, or a key with another password than the store", CONVERT),
    })?;
    let mut content = Content::default();
    content.keys.extend(archive.keys.iter().map(|bag| PrivateKeyDer::Pkcs8(bag.key.as_der().to_vec().into())));
    for bag in archive.certs {
        let is_entry = bag.trusted || bag.local_key_id.is_some() || content.keys.is_empty();
        let list = if is_entry { &mut content.certificates } else { &mut content.of_chains };
        list.push(bag.cert.as_der().to_vec().into());
    }
    Ok(content)
}
