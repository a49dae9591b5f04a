//! PEM as Kafka reads it: a property has blanks where a file has line ends, and a key may be encrypted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockModeDecrypt as _, KeyIvInit as _};
use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::der::Decode as _;
use pkcs12::PKCS_12_PBE_WITH_SHAAND3_KEY_TRIPLE_DES_CBC as SHA1_3DES;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use pkcs12::pbe_params::{EncryptedPrivateKeyInfo, Pkcs12PbeParams};
use rustls::pki_types::PrivateKeyDer;

use crate::content::{Content, Unreadable};

const OTHER_CIPHER: Unreadable = Unreadable::Unsupported(
    "a key that is encrypted in an old or unusual way",
    "convert it: openssl pkcs8 -topk8 -v2 aes-256-cbc -in OLD -out NEW",
);

/// With more, opening a key would take many seconds.
const ITERATIONS_MAX: u32 = 2_000_000;

/// Without a password, keys are left out.
pub fn read(text: &str, key_password: Option<&str>) -> Result<Content, Unreadable> {
    let mut content = Content::default();
    for block in text.split("-----BEGIN ").skip(1) {
        let (label, body) =
            block.split_once("-----END").and_then(|it| it.0.split_once("-----")).ok_or(Unreadable::Damaged)?;
        let der = || STANDARD.decode(body.split_whitespace().collect::<String>()).map_err(|_| Unreadable::Damaged);
        match (label, key_password.filter(|_| label.ends_with("PRIVATE KEY"))) {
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

/// `None` for a wrong password.
fn decrypted(der: &[u8], password: &str) -> Result<Option<Vec<u8>>, Unreadable> {
    let info = EncryptedPrivateKeyInfo::from_der(der).map_err(|_| Unreadable::Damaged)?;
    if info.encryption_algorithm.oid == SHA1_3DES {
        return Ok(with_3des(&info, password));
    }
    let info = EncryptedPrivateKeyInfoRef::from_der(der).map_err(|_| OTHER_CIPHER)?;
    let derivation = info.encryption_algorithm.pbes2().and_then(|it| it.kdf.pbkdf2());
    derivation.filter(|it| it.iteration_count <= ITERATIONS_MAX).ok_or(OTHER_CIPHER)?;
    Ok(info.decrypt(password).ok().map(|key| key.as_bytes().to_vec()))
}

fn with_3des(info: &EncryptedPrivateKeyInfo, password: &str) -> Option<Vec<u8>> {
    let Pkcs12PbeParams { salt, iterations } = info.encryption_algorithm.parameters.as_ref()?.decode_as().ok()?;
    if salt.is_empty() || !(1..=ITERATIONS_MAX.cast_signed()).contains(&iterations) {
        return None;
    }
    let derive = |kind, len| derive_key_utf8::<sha1::Sha1>(password, salt.as_bytes(), kind, iterations, len).ok();
    let cipher = cbc::Decryptor::<des::TdesEde3>::new_from_slices(
        &derive(Pkcs12KeyType::EncryptionKey, 24)?,
        &derive(Pkcs12KeyType::Iv, 8)?,
    );
    cipher.ok()?.decrypt_padded_vec::<Pkcs7>(info.encrypted_data.as_bytes()).ok()
}
