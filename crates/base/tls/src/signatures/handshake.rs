//! The signature with which a peer proves that it has the key of its certificate.

use rustls::{ProtocolVersion, SignatureScheme as Scheme};

use super::algorithm::{Algorithm, Curve, Hash, Pss};
use super::key::Key;

/// In the order of preference.
const SCHEMES: [(Scheme, Algorithm); 10] = [
    (Scheme::ECDSA_NISTP384_SHA384, Algorithm::Ecdsa(Hash::Sha384, Some(Curve::P384))),
    (Scheme::ECDSA_NISTP256_SHA256, Algorithm::Ecdsa(Hash::Sha256, Some(Curve::P256))),
    (Scheme::ED25519, Algorithm::Ed25519),
    (Scheme::RSA_PSS_SHA512, Algorithm::RsaPss(Pss::SHA512)),
    (Scheme::RSA_PSS_SHA384, Algorithm::RsaPss(Pss::SHA384)),
    (Scheme::RSA_PSS_SHA256, Algorithm::RsaPss(Pss::SHA256)),
    (Scheme::RSA_PKCS1_SHA512, Algorithm::RsaPkcs1(Hash::Sha512)),
    (Scheme::RSA_PKCS1_SHA384, Algorithm::RsaPkcs1(Hash::Sha384)),
    (Scheme::RSA_PKCS1_SHA256, Algorithm::RsaPkcs1(Hash::Sha256)),
    (Scheme::ECDSA_NISTP521_SHA512, Algorithm::Ecdsa(Hash::Sha512, Some(Curve::P521))),
];

/// `rsa_pss_pss_*` of RFC 8446 §4.2.3, for which rustls has no names.
const PSS_KEY_SCHEMES: [(Scheme, Algorithm); 3] = [
    (Scheme::Unknown(0x0809), Algorithm::RsaPss(Pss::SHA256)),
    (Scheme::Unknown(0x080A), Algorithm::RsaPss(Pss::SHA384)),
    (Scheme::Unknown(0x080B), Algorithm::RsaPss(Pss::SHA512)),
];

pub(crate) fn list_schemes() -> Vec<Scheme> {
    SCHEMES.iter().chain(&PSS_KEY_SCHEMES).map(|(scheme, _)| *scheme).collect()
}

/// `None` if the scheme is not allowed for this key or TLS version.
pub(crate) fn find_algorithm(scheme: Scheme, key: &Key<'_>, version: ProtocolVersion) -> Option<Algorithm> {
    let schemes = if matches!(key, Key::RsaPss(..)) { &PSS_KEY_SCHEMES[..] } else { &SCHEMES };
    let (_, algorithm) = schemes.iter().find(|(known, _)| u16::from(*known) == u16::from(scheme))?;
    match (*algorithm, version) {
        // In TLS 1.2 a scheme names the hash, but no curve.
        (Algorithm::Ecdsa(hash, _), ProtocolVersion::TLSv1_2) => Some(Algorithm::Ecdsa(hash, None)),
        (Algorithm::RsaPkcs1(_), ProtocolVersion::TLSv1_3) => None,
        (algorithm, _) => Some(algorithm),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_13_binds_the_curve_and_forbids_pkcs1() {
        let find = |scheme| find_algorithm(scheme, &Key::Ecdsa(Curve::P256, &[]), ProtocolVersion::TLSv1_3);
        assert!(matches!(find(Scheme::ECDSA_NISTP384_SHA384), Some(Algorithm::Ecdsa(_, Some(Curve::P384)))));
        for scheme in [Scheme::RSA_PKCS1_SHA256, Scheme::ECDSA_SHA1_Legacy, Scheme::Unknown(0x0809)] {
            assert!(find(scheme).is_none(), "{scheme:?}");
        }
    }
}
