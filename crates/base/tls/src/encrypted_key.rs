//! Encrypted keys of PKCS#8, with each cipher that Java reads.

use cbc::Decryptor;
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt as _, InnerIvInit as _, KeyInit, StreamCipher as _};
use md5::{Digest as _, Md5};
use pkcs8::EncryptedPrivateKeyInfoRef;
use pkcs8::der::Decode as _;
use pkcs12::kdf::{Pkcs12KeyType, derive_key_utf8};
use pkcs12::pbe_params::{EncryptedPrivateKeyInfo, Pkcs12PbeParams};

use crate::content::Unreadable;

/// Kafka on Java 17 cannot read what OpenSSL makes by default, or with `-v2`.
pub(crate) const OTHER_CIPHER: Unreadable = Unreadable::Unsupported(
    "a key that is encrypted in an old or unusual way",
    "convert it, also for Kafka: openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in OLD -out NEW; then add the certificates",
);

/// With more, opening a key would take many seconds.
const ITERATIONS_MAX: u32 = 2_000_000;

/// The ciphers of PKCS#5 in its first version and of PKCS#12. The numbers are the bytes of the key.
#[derive(Clone, Copy)]
enum OldCipher {
    Md5Des,
    TripleDes,
    Rc2(usize),
    Rc4(usize),
}

/// `None` for a wrong password.
pub(crate) fn decrypted(der: &[u8], password: &str) -> Result<Option<Vec<u8>>, Unreadable> {
    let info = EncryptedPrivateKeyInfo::from_der(der).map_err(|_| Unreadable::Damaged)?;
    let cipher = match &*info.encryption_algorithm.oid.to_string() {
        "1.2.840.113549.1.5.3" => OldCipher::Md5Des,
        "1.2.840.113549.1.12.1.1" => OldCipher::Rc4(16),
        "1.2.840.113549.1.12.1.2" => OldCipher::Rc4(5),
        "1.2.840.113549.1.12.1.3" => OldCipher::TripleDes,
        "1.2.840.113549.1.12.1.5" => OldCipher::Rc2(16),
        "1.2.840.113549.1.12.1.6" => OldCipher::Rc2(5),
        _ => return with_pbes2(der, password),
    };
    Ok(with_old_cipher(cipher, &info, password))
}

fn with_pbes2(der: &[u8], password: &str) -> Result<Option<Vec<u8>>, Unreadable> {
    let info = EncryptedPrivateKeyInfoRef::from_der(der).map_err(|_| OTHER_CIPHER)?;
    match info.encryption_algorithm.pbes2().and_then(|it| it.kdf.pbkdf2()) {
        Some(derivation) if derivation.iteration_count <= ITERATIONS_MAX => {
            Ok(info.decrypt(password).ok().map(|key| key.as_bytes().to_vec()))
        }
        _ => Err(OTHER_CIPHER),
    }
}

fn with_old_cipher(cipher: OldCipher, info: &EncryptedPrivateKeyInfo, password: &str) -> Option<Vec<u8>> {
    let Pkcs12PbeParams { salt, iterations } = info.encryption_algorithm.parameters.as_ref()?.decode_as().ok()?;
    if salt.is_empty() || !(1..=ITERATIONS_MAX.cast_signed()).contains(&iterations) {
        return None;
    }
    let encrypted = info.encrypted_data.as_bytes();
    let derive = |kind, len| derive_key_utf8::<sha1::Sha1>(password, salt.as_bytes(), kind, iterations, len).ok();
    let key = |len| derive(Pkcs12KeyType::EncryptionKey, len);
    let vector = || derive(Pkcs12KeyType::Iv, 8);
    match cipher {
        OldCipher::Md5Des => {
            let mut derived = Md5::new().chain_update(password).chain_update(salt.as_bytes()).finalize();
            for _ in 1..iterations {
                derived = Md5::digest(derived);
            }
            in_blocks::<des::Des>(&derived[..8], &derived[8..], encrypted)
        }
        OldCipher::TripleDes => in_blocks::<des::TdesEde3>(&key(24)?, &vector()?, encrypted),
        OldCipher::Rc2(len) => in_blocks::<rc2::Rc2>(&key(len)?, &vector()?, encrypted),
        OldCipher::Rc4(len) => {
            let mut plain = encrypted.to_vec();
            rc4::Rc4::new_from_slice(&key(len)?).ok()?.apply_keystream(&mut plain);
            Some(plain)
        }
    }
}

fn in_blocks<C: BlockCipherDecrypt + KeyInit>(key: &[u8], vector: &[u8], encrypted: &[u8]) -> Option<Vec<u8>> {
    let decryptor = Decryptor::inner_iv_slice_init(C::new_from_slice(key).ok()?, vector).ok()?;
    decryptor.decrypt_padded_vec::<Pkcs7>(encrypted).ok()
}
