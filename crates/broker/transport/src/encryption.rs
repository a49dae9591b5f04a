//! TLS as both ends see it. The crate `tls` has it for the operating system.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex};

use runtime::{BoxFuture, Connection, lock};

/// One end of TLS, with its certificate and the authorities that it trusts. The defaults are for a model.
pub trait Tls: Send + Sync {
    /// Makes the server's handshake. Also returns the subject of the client's certificate, if it has shown one.
    fn accept(&self, connection: Connection) -> BoxFuture<io::Result<(Connection, Option<String>)>>;

    /// Makes the client's handshake with the host of this name.
    fn connect(&self, connection: Connection, host: &str) -> BoxFuture<io::Result<Connection>>;

    fn names(&self) -> OwnNames {
        OwnNames::default()
    }

    /// For each of its keys the certificate and those of its authorities, in DER.
    fn chains(&self) -> Vec<Vec<&[u8]>> {
        Vec::new()
    }

    /// Whether it would trust a peer with this chain now, whatever its host. The error has cause and cure.
    fn trusts(&self, _chain: &[&[u8]]) -> io::Result<()> {
        Ok(())
    }
}

/// The names in the certificates of an end.
#[derive(Default, Debug)]
pub struct OwnNames {
    pub subjects: BTreeSet<String>,
    pub hosts: BTreeSet<String>,
}

/// TLS whose stores can be replaced. Open connections keep theirs. Clones share it.
#[derive(Clone)]
pub struct Encryption(Arc<Mutex<Arc<dyn Tls>>>);

impl Encryption {
    pub fn new(tls: Arc<dyn Tls>) -> Self {
        Self(Arc::new(Mutex::new(tls)))
    }

    pub fn current(&self) -> Arc<dyn Tls> {
        Arc::clone(&lock(&self.0))
    }

    pub fn replace(&self, tls: Arc<dyn Tls>) {
        *lock(&self.0) = tls;
    }
}

/// Which end of connections TLS is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Side {
    Client,
    /// A listener that asks for no certificate.
    Server,
    /// A listener that asks for one.
    Mutual {
        is_required: bool,
    },
}
