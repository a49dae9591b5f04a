//! Verifies RSA signatures (RFC 8017).
//!
//! `ring` verifies the usual variants. For the others, such as PSS with the longest salt, this file builds the expected
//! padding and compares all of it. Every input is public, so timing does not matter.

use ring::signature::{self as ring_rsa, RsaParameters, RsaPublicKeyComponents};
use x509_parser::num_bigint::BigUint;

use super::algorithm::{Hash, Pss};
use crate::der::{INTEGER, NULL, OCTET_STRING, OID, SEQUENCE, Value, encode, strip_zeros};

pub struct RsaKey<'a> {
    modulus: &'a [u8],
    exponent: &'a [u8],
}

impl<'a> RsaKey<'a> {
    pub fn parse(bytes: &'a [u8]) -> Option<Self> {
        let [modulus, exponent] = Value::parse(bytes)?.fields()?;
        let key = Self { modulus: strip_zeros(modulus.body), exponent: strip_zeros(exponent.body) };

        // The sizes that Java parses, and the exponents that `ring` accepts.
        let is_valid =
            [modulus, exponent].iter().all(|it| it.tag == INTEGER && it.body.last().is_some_and(|byte| byte & 1 == 1))
                && (512..=16_384).contains(&key.bits())
                && (2..=33).contains(&BigUint::from_bytes_be(key.exponent).bits());
        if is_valid { Some(key) } else { None }
    }

    /// Rounded up to whole bytes.
    pub const fn bits(&self) -> usize {
        8 * self.modulus.len()
    }

    pub(crate) fn verify_pkcs1(&self, hash: Hash, message: &[u8], signature: &[u8]) -> bool {
        let has_digest_info = |parameter: &[u8]| {
            let identifier = encode(SEQUENCE, &[&encode(OID, &hash.encoded_id()), parameter].concat());
            let info = encode(SEQUENCE, &[identifier, encode(OCTET_STRING, &hash.digest(message))].concat());
            let Some(padding @ 8..) = self.modulus.len().checked_sub(info.len() + 3) else { return false };
            let expected = [vec![0, 1], vec![0xFF; padding], vec![0], info].concat();
            self.recover(signature) == Some(BigUint::from_bytes_be(&expected))
        };
        let is_valid_with_null = match hash {
            Hash::Sha256 => self.verify_with_ring(&ring_rsa::RSA_PKCS1_2048_8192_SHA256, message, signature),
            Hash::Sha384 => self.verify_with_ring(&ring_rsa::RSA_PKCS1_2048_8192_SHA384, message, signature),
            Hash::Sha512 => self.verify_with_ring(&ring_rsa::RSA_PKCS1_2048_8192_SHA512, message, signature),
            _ => has_digest_info(&[NULL, 0]),
        };
        is_valid_with_null || has_digest_info(&[])
    }

    pub(crate) fn verify_pss(&self, pss: Pss, message: &[u8], signature: &[u8]) -> bool {
        match pss {
            Pss::SHA256 => self.verify_with_ring(&ring_rsa::RSA_PSS_2048_8192_SHA256, message, signature),
            Pss::SHA384 => self.verify_with_ring(&ring_rsa::RSA_PSS_2048_8192_SHA384, message, signature),
            Pss::SHA512 => self.verify_with_ring(&ring_rsa::RSA_PSS_2048_8192_SHA512, message, signature),
            _ => self.recover(signature).is_some_and(|encoded| self.is_pss_encoding(&encoded, pss, message)),
        }
    }

    fn verify_with_ring(&self, parameters: &RsaParameters, message: &[u8], signature: &[u8]) -> bool {
        RsaPublicKeyComponents { n: self.modulus, e: self.exponent }.verify(parameters, message, signature).is_ok()
    }

    /// The encoded message in a signature (§5.2.2).
    fn recover(&self, signature: &[u8]) -> Option<BigUint> {
        if signature.len() != self.modulus.len() || signature >= self.modulus {
            return None;
        }
        let [signature, exponent, modulus] = [signature, self.exponent, self.modulus].map(BigUint::from_bytes_be);
        Some(signature.modpow(&exponent, &modulus))
    }

    /// §9.1.2. The encoding is a masked block of zeros, a one and the salt, followed by a hash and the byte 0xBC.
    fn is_pss_encoding(&self, encoded: &BigUint, pss: Pss, message: &[u8]) -> bool {
        let digest = pss.hash.digest(message);
        let bits = self.bits() - self.modulus[0].leading_zeros() as usize - 1;
        let length = bits.div_ceil(8);
        let Some(zeros) = length.checked_sub(digest.len() + pss.salt_length + 2) else { return false };
        if encoded.bits() > bits as u64 {
            return false;
        }

        let mut bytes = encoded.to_bytes_le();
        bytes.resize(length, 0);
        bytes.reverse();
        let (block, tail) = bytes.split_at_mut(length - digest.len() - 1);
        let seed = &tail[..digest.len()];
        let mask = (0_u32..).flat_map(|counter| pss.mask_hash.digest(&[seed, &counter.to_be_bytes()].concat()));
        for (byte, mask) in block.iter_mut().zip(mask) {
            *byte ^= mask;
        }
        block[0] &= 0xFF >> (8 * length - bits);

        let salt = block[zeros + 1..].to_vec();
        let hash = pss.hash.digest(&[&[0; 8], &digest[..], &salt].concat());
        bytes == [vec![0; zeros], vec![1], salt, hash, vec![0xBC]].concat()
    }
}
