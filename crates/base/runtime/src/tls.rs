//! TLS as both ends see it. The crate `tls` has it for the operating system.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};

use futures_util::future::BoxFuture;

use crate::net::Connection;
use crate::sync::lock;

/// One end of TLS, with its certificate and the authorities that it trusts. The defaults are for a model.
pub trait Tls: Send + Sync {
    /// Makes the server's handshake. Also returns the subject of the client's certificate, if it has shown one.
    fn accept(&self, connection: Connection) -> BoxFuture<'static, io::Result<(Connection, Option<String>)>>;

    /// Makes the client's handshake with the host of this name.
    fn connect(&self, connection: Connection, host: &str) -> BoxFuture<'static, io::Result<Connection>>;

    /// The names in its own certificates.
    fn names(&self) -> OwnNames {
        OwnNames::default()
    }

    /// For each of its keys the certificate and those of its authorities, in DER.
    fn chains(&self) -> Vec<Vec<&[u8]>> {
        Vec::new()
    }

    /// Whether it would trust a peer with this chain now, whatever its host. The error has cause and fix.
    fn trusts(&self, _chain: &[&[u8]]) -> io::Result<()> {
        Ok(())
    }
}

/// The names in the certificates of an end.
#[derive(Default, Debug)]
pub struct OwnNames {
    /// The subjects, as distinguished names.
    pub subjects: BTreeSet<String>,
    /// The hosts for which the certificates hold.
    pub hosts: BTreeSet<String>,
}

/// TLS whose stores can be replaced. Open connections keep theirs. Clones share it.
#[derive(Clone)]
pub struct Encryption(Arc<Mutex<Arc<dyn Tls>>>);

impl Encryption {
    /// TLS that begins with these stores.
    pub fn new(tls: Arc<dyn Tls>) -> Self {
        Self(Arc::new(Mutex::new(tls)))
    }

    /// The TLS for a connection that opens now.
    pub fn current(&self) -> Arc<dyn Tls> {
        Arc::clone(&lock(&self.0))
    }

    /// Later connections use these stores.
    pub fn replace(&self, tls: Arc<dyn Tls>) {
        *lock(&self.0) = tls;
    }
}
