//! Signatures on the curve P-521, which `ring` lacks. Tokens and certificates have them.

use p521::ecdsa::signature::hazmat::PrehashVerifier as _;
use p521::ecdsa::{Signature, VerifyingKey};
use ring::digest::{Algorithm, SHA512_OUTPUT_LEN, digest};

/// How the two numbers of a signature are written.
#[derive(Clone, Copy)]
pub enum Encoding<'a> {
    /// One behind the other, as in a token.
    Fixed(&'a [u8]),
    /// As in a certificate.
    Der(&'a [u8]),
}

/// Whether the key at this `point` has signed the message.
pub(crate) fn has_signed(point: &[u8], hash: &'static Algorithm, message: &[u8], signature: Encoding<'_>) -> bool {
    let signature = match signature {
        Encoding::Fixed(bytes) => Signature::from_slice(bytes),
        Encoding::Der(bytes) => Signature::from_der(bytes),
    };
    let (Ok(key), Ok(signature)) = (VerifyingKey::from_sec1_bytes(point), signature) else { return false };
    // The crate refuses a hash of less than half the curve's size. Leading zeros keep its value.
    let mut padded = [0; SHA512_OUTPUT_LEN];
    padded[SHA512_OUTPUT_LEN - hash.output_len()..].copy_from_slice(digest(hash, message).as_ref());
    key.verify_prehash(&padded, &signature).is_ok()
}
