//! What a store of any format holds.

use rustls::pki_types::{CertificateDer, PrivateKeyDer};

#[derive(Default)]
pub struct Content {
    pub keys: Vec<PrivateKeyDer<'static>>,
    pub certificates: Vec<CertificateDer<'static>>,
    /// Those that only belong to the chain of a key. As in Java, they are not trusted.
    pub of_chains: Vec<CertificateDer<'static>>,
    /// Those of a PKCS12 without keys that lack Java's mark of trust, as OpenSSL writes them.
    pub unmarked: Vec<CertificateDer<'static>>,
}

/// Why a store cannot be read.
#[derive(PartialEq, Eq, Debug)]
pub enum Unreadable {
    StorePassword,
    KeyPassword,
    Damaged,
    /// What it has, and the fix.
    Unsupported(&'static str, &'static str),
}
