//! TLS on the operating system, by rustls, with Kafka's properties and Java's key stores.
//!
//! It lies below the seam: it reads files, the clock and the system's entropy by itself.

#![doc(hidden)]

mod authority;
mod buffered;
mod causes;
mod certificate;
mod content;
mod download;
mod endpoint;
mod jks;
mod pem;
mod store;
mod stream;
#[cfg(test)]
mod tests;
mod verify;

use std::sync::Arc;

use security::{Mistake, Scope};
use transport::{Platform, Side, Tls};

pub use authority::{Authority, random_password};
pub use buffered::{Acceptor, Session};

/// The files and the network of this machine.
#[derive(Clone, Copy, Debug)]
pub struct Os;

impl Platform for Os {
    fn tls(&self, scope: &Scope<'_>, side: Side) -> Result<Arc<dyn Tls>, Mistake> {
        Ok(Arc::new(endpoint::Endpoint::new(scope, side)?))
    }

    fn read_text(&self, path: &str) -> Result<String, String> {
        Ok(problem::decode(&store::read(path)?)?.text)
    }

    fn download(&self, url: &str, scope: &Scope<'_>, grant: Option<[&str; 3]>) -> Result<Vec<u8>, String> {
        download::get(url, scope, grant)
    }
}
