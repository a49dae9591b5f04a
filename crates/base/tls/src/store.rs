//! The key store and the trust store that properties name. A file's bytes tell its format, whatever its `type` is.

use std::cmp::Reverse;
use std::sync::Arc;

use p12_keystore::Pkcs12Archive;
use p12_keystore::error::Error as Pkcs12Error;
use percent_encoding::percent_decode_str;
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SigningKey};
use security::{Mistake, Scope};
use transport::ReadError;

use crate::causes::KEYS;
use crate::certificate::{is_self_issued, parse};
use crate::content::{Content, Unreadable};
use crate::keys::Keys;
use crate::names::distinguished::Name;
use crate::{jks, nist_p521, pem, signatures};

pub const BYTES_MAX: u64 = 4 << 20;

const KEY_PASSWORD: &str = "ssl.key.password";
const CONVERT: &str = "convert it: keytool -importkeystore -srckeystore OLD -destkeystore NEW -deststoretype PKCS12";

#[expect(clippy::disallowed_methods, reason = "TLS lies below the seam")]
pub fn read(path: &str) -> Result<Vec<u8>, ReadError> {
    match std::fs::metadata(path) {
        Ok(known) if !known.is_file() => Err(ReadError::NotRegular),
        Ok(known) if known.len() > BYTES_MAX => Err(ReadError::TooLarge),
        _ => Ok(std::fs::read(path)?),
    }
}

/// The text of a file, by its path or its URL `file:`.
pub fn read_text(file: &str) -> Result<problem::Decoded, ReadError> {
    let path = match file.strip_prefix("file:") {
        Some(url) => percent_decode_str(url.strip_prefix("//").unwrap_or(url)).decode_utf8_lossy(),
        None => file.into(),
    };
    problem::decode_text(&read(&path)?).map_err(|error| ReadError::NotText(error.into()))
}

/// The keys that can be used. There are none only if no key store is named.
pub fn keys(scope: &Scope<'_>) -> Result<Keys, Mistake> {
    let password = scope.text(KEY_PASSWORD).or(scope.text("ssl.keystore.password")).unwrap_or_default();
    let texts = ["ssl.keystore.key", "ssl.keystore.certificate.chain"];
    let Some((content, property)) = open(scope, "ssl.keystore", &texts, Some(password))? else {
        return Ok(Keys::default());
    };
    let mistake = |cause, fix| scope.mistake(&property, cause, fix);
    if content.keys.is_empty() {
        return Err(mistake(
            "it has no private key",
            "a key store, even in PEM format, must contain a private key and its certificate",
        ));
    }
    let usable = Vec::from_iter(content.keys.iter().filter_map(signing_key));
    if usable.is_empty() {
        return Err(mistake("its key is too short, or of a kind that is not supported", KEYS));
    }
    let mut keys = Keys::default();
    for key in usable {
        let chain = chain_of(&*key, &content);
        if !chain.is_empty() {
            keys.0.push(Arc::new(CertifiedKey::new(chain, key)));
        }
    }
    if keys.0.is_empty() {
        return Err(mistake(
            "it has no certificate for its private key",
            "add the certificate that was issued for this key",
        ));
    }
    Ok(keys)
}

fn signing_key(der: &PrivateKeyDer<'_>) -> Option<Arc<dyn SigningKey>> {
    match any_supported_type(der) {
        Ok(key) => Some(key),
        Err(_) => Some(Arc::new(nist_p521::Key::read(der)?)),
    }
}

/// The certificate of a key and those of its authorities, in their order.
fn chain_of(key: &dyn SigningKey, content: &Content) -> Vec<CertificateDer<'static>> {
    let all = content.certificates.iter().chain(&content.of_chains);
    let mut others = Vec::from_iter(all.filter_map(|der| parse(der).ok()));
    // A store may still have the certificate that a renewal has replaced.
    others.sort_by_key(|it| Reverse(it.validity().not_after));
    others.sort_by_key(is_self_issued);
    let mut next = others.iter().position(|it| key.public_key().is_some_and(|own| *own == *it.public_key().raw));
    let mut chain = Vec::new();
    while let Some(index) = next {
        let last = others.remove(index);
        chain.push(last.as_raw().to_vec().into());
        if is_self_issued(&last) {
            break;
        }
        // The authorities of several keys may have one name.
        let issuer = Name::of(last.issuer());
        let named = (0..others.len()).filter(|index| Name::of(others[*index].subject()) == issuer);
        next = named.min_by_key(|index| signatures::check_issued(&last, &others[*index]).is_err());
    }
    chain
}

/// What a listener trusts. Kafka does not see the certificates that are not marked.
pub(crate) fn trusted_by_listener(scope: &Scope<'_>) -> Result<Vec<CertificateDer<'static>>, Mistake> {
    let Some((content, property)) = open_trust_store(scope)? else { return Ok(Vec::new()) };
    if content.certificates.is_empty() && !content.unmarked.is_empty() {
        let cause = "none of its certificates is marked as trusted, so Kafka would refuse each client";
        return Err(scope.mistake(&property, cause, "make it with `keytool -importcert`, or name a PEM file"));
    }
    Ok(content.certificates)
}

/// What a client trusts, if it has a trust store.
pub(crate) fn trusted_by_client(scope: &Scope<'_>) -> Result<Option<Vec<CertificateDer<'static>>>, Mistake> {
    let Some((content, _)) = open_trust_store(scope)? else { return Ok(None) };
    Ok(Some(if content.certificates.is_empty() { content.unmarked } else { content.certificates }))
}

pub(crate) fn open_trust_store(scope: &Scope<'_>) -> Result<Option<(Content, String)>, Mistake> {
    open(scope, "ssl.truststore", &["ssl.truststore.certificates"], None)
}

/// Reads the PEM of the properties `texts`, or else a file. Also returns the property that names it.
fn open(
    scope: &Scope<'_>,
    store: &str,
    texts: &[&str],
    key_password: Option<&str>,
) -> Result<Option<(Content, String)>, Mistake> {
    let location = format!("{store}.location");
    let password = format!("{store}.password");
    // A listener's own file wins over the common text.
    let source = if scope.own().text(&location).is_some() { scope.own() } else { scope.clone() };
    let (bytes, property) = match (source.text(texts[0]), source.text(&location)) {
        (Some(_), _) => {
            (texts.iter().filter_map(|name| scope.text(name)).collect::<String>().into(), texts[0].to_owned())
        }
        (None, Some(path)) => {
            let fix = "relative paths are resolved from the working directory";
            (read(path).map_err(|why| scope.mistake(&location, format!("it cannot be read: {why}"), fix))?, location)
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
            scope.mistake(&property, "it is not a complete JKS, PKCS12 or PEM file", "copy it again, as a binary file")
        }
        Unreadable::Unsupported(what, fix) => scope.mistake(&property, format!("it has {what}"), fix),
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
        _ => match problem::decode_text(bytes) {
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
        let list = if bag.trusted || bag.local_key_id.is_some() && !content.keys.is_empty() {
            &mut content.certificates
        } else if content.keys.is_empty() {
            &mut content.unmarked
        } else {
            &mut content.of_chains
        };
        list.push(bag.cert.as_der().to_vec().into());
    }
    Ok(content)
}
