//! The keys and proofs of SCRAM. As in Kafka, passwords are UTF-8 without SASLprep.

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use protocol::Bytes;
use protocol::messages::user_scram_credential_record::UserScramCredentialRecord;
use ring::{digest, hmac, pbkdf2};
use subtle::ConstantTimeEq as _;

/// What a cluster knows of a password.
pub type Credential = UserScramCredentialRecord;

pub const ITERATIONS: RangeInclusive<i32> = 4_096..=16_384;

/// The numbers are those of Kafka's messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Hash {
    Sha256 = 1,
    Sha512 = 2,
}

impl Hash {
    pub fn from_code(code: i8) -> Option<Self> {
        [Self::Sha256, Self::Sha512].into_iter().find(|hash| *hash as i8 == code)
    }

    const fn algorithms(self) -> (hmac::Algorithm, pbkdf2::Algorithm) {
        match self {
            Self::Sha256 => (hmac::HMAC_SHA256, pbkdf2::PBKDF2_HMAC_SHA256),
            Self::Sha512 => (hmac::HMAC_SHA512, pbkdf2::PBKDF2_HMAC_SHA512),
        }
    }

    pub(super) fn sign(self, key: &[u8], text: &str) -> Vec<u8> {
        hmac::sign(&hmac::Key::new(self.algorithms().0, key), text.as_bytes()).as_ref().to_vec()
    }

    fn digest(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.algorithms().0.digest_algorithm(), bytes).as_ref().to_vec()
    }

    /// The salted password. This takes milliseconds.
    pub fn salted(self, password: &str, salt: &[u8], iterations: i32) -> Vec<u8> {
        let (hmac, derivation) = self.algorithms();
        let mut salted = vec![0; hmac.digest_algorithm().output_len()];
        let iterations = NonZeroU32::new(iterations.unsigned_abs()).expect("callers check the range");
        pbkdf2::derive(derivation, iterations, salt, password.as_bytes(), &mut salted);
        salted
    }

    pub fn credential(self, user: &str, salted: &[u8], salt: &[u8], iterations: i32) -> Credential {
        Credential {
            name: user.into(),
            mechanism: self as i8,
            salt: Bytes::copy_from_slice(salt),
            stored_key: self.digest(&self.sign(salted, "Client Key")).into(),
            server_key: self.sign(salted, "Server Key").into(),
            iterations,
            ..Default::default()
        }
    }

    /// The client's proof for the messages so far, and the signature that it expects of the server.
    pub(super) fn proof(self, salted: &[u8], messages: &str) -> (Vec<u8>, Vec<u8>) {
        let key = self.sign(salted, "Client Key");
        (xor(&key, &self.sign(&self.digest(&key), messages)), self.sign(&self.sign(salted, "Server Key"), messages))
    }

    pub(super) fn is_proof(self, proof: &[u8], credential: &Credential, messages: &str) -> bool {
        let mask = self.sign(&credential.stored_key, messages);
        proof.len() == mask.len() && self.digest(&xor(proof, &mask)).ct_eq(&credential.stored_key).into()
    }
}

fn xor(a: &[u8], b: &[u8]) -> Vec<u8> {
    a.iter().zip(b).map(|(a, b)| a ^ b).collect()
}

/// Why a list of users cannot be read. It quotes nothing of the list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum UsersError {
    #[error("it does not begin with SCRAM-SHA-256 or SCRAM-SHA-512")]
    WrongBeginning,
    #[error("user {number} {error}")]
    User { number: usize, error: UserError },
}

/// What is wrong with one user of a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum UserError {
    #[error("has no mechanism, or no brackets")]
    NoMechanism,
    #[error("has a field without `=` (a password cannot have a comma)")]
    NoEqualsSign,
    #[error("has a field that is not base64")]
    NotBase64,
    #[error("has an unknown field; expected name, password, iterations, salt, or saltedpassword with salt")]
    UnknownField,
    #[error("needs a name and one password")]
    Incomplete,
    #[error("needs 4096 to 16384 iterations")]
    Iterations,
}

/// Reads users as `kafka-storage format --add-scram` takes them, one after the other:
/// `SCRAM-SHA-256=[name=ann,password=secret]`.
pub fn first_users(text: &str, mut new_salt: impl FnMut() -> Vec<u8>) -> Result<Vec<Credential>, UsersError> {
    let mut entries = text.split("SCRAM-SHA-");
    if entries.next().is_some_and(|before| !before.trim().is_empty()) {
        return Err(UsersError::WrongBeginning);
    }
    let user = |(number, entry)| first_user(entry, new_salt()).map_err(|error| UsersError::User { number, error });
    (1..).zip(entries).map(user).collect()
}

fn first_user(entry: &str, mut salt: Vec<u8>) -> Result<Credential, UserError> {
    let (hash, list) =
        match entry.trim_end_matches([' ', ',', ';']).strip_suffix(']').and_then(|it| it.split_once("=[")) {
            Some(("256", list)) => (Hash::Sha256, list),
            Some(("512", list)) => (Hash::Sha512, list),
            _ => return Err(UserError::NoMechanism),
        };
    let mut name = "";
    let mut password = "";
    let mut salted = None;
    let mut iterations = *ITERATIONS.start();
    for field in list.split(',') {
        let (key, value) = field.split_once('=').ok_or(UserError::NoEqualsSign)?;
        let value = value.strip_circumfix('"', '"').unwrap_or(value);
        let bytes = || STANDARD.decode(value).map_err(|_| UserError::NotBase64);
        match key.trim() {
            "name" => name = value,
            "password" => password = value,
            "salt" => salt = bytes()?,
            "saltedpassword" if list.contains("salt=") => salted = Some(bytes()?),
            "iterations" => iterations = value.parse().unwrap_or(0),
            _ => return Err(UserError::UnknownField),
        }
    }
    if name.is_empty() || password.is_empty() == salted.is_none() {
        return Err(UserError::Incomplete);
    }
    if !ITERATIONS.contains(&iterations) {
        return Err(UserError::Iterations);
    }
    Ok(hash.credential(name, &salted.unwrap_or_else(|| hash.salted(password, &salt, iterations)), &salt, iterations))
}
