//! PEM as Kafka reads it: a property has blanks where a file has line ends, and a key may be encrypted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::PrivateKeyDer;

use crate::content::{Content, Unreadable};
use crate::encrypted_key::{OTHER_CIPHER, decrypted};

/// Without a password, keys are left out.
pub fn read(text: &str, key_password: Option<&str>) -> Result<Content, Unreadable> {
    let mut content = Content::default();
    for block in text.split("-----BEGIN ").skip(1) {
        let (label, body) =
            block.split_once("-----END").and_then(|it| it.0.split_once("-----")).ok_or(Unreadable::Damaged)?;
        let der = || STANDARD.decode(body.split_whitespace().collect::<String>()).map_err(|_| Unreadable::Damaged);
        let password = if label.ends_with("PRIVATE KEY") { key_password } else { None };
        match (label, password) {
            ("CERTIFICATE", _) => content.certificates.push(der()?.into()),
            (_, None) => {}
            (_, Some(_)) if body.contains("DEK-Info") => return Err(OTHER_CIPHER),
            ("ENCRYPTED PRIVATE KEY", Some(password)) => {
                let key = decrypted(&der()?, password)?.and_then(|key| PrivateKeyDer::try_from(key).ok());
                content.keys.push(key.ok_or(Unreadable::KeyPassword)?);
            }
            (_, Some(_)) => content.keys.push(der()?.try_into().map_err(|_| Unreadable::Damaged)?),
        }
    }
    Ok(content)
}
