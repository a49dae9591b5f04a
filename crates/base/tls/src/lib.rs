//! TLS on the operating system, implemented with rustls and configured with Kafka's properties and Java key stores.
//!
//! Start reading at [`Os`], which implements [`transport::Platform`]. `endpoint` builds one end of a connection from
//! the `ssl.*` properties, `store` loads the key store and the trust store, and `trust` validates the peer's
//! certificate. If a handshake fails, `causes` explains why and suggests a fix.
//!
//! This crate is below the runtime interface: it reads files, the clock and system entropy directly. Simulated hosts
//! therefore use a model of TLS instead.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod authority;
mod buffered;
mod causes;
mod certificate;
mod content;
mod der;
mod encrypted_key;
mod endpoint;
mod extension_ids;
mod issuer;
mod jks;
mod keys;
mod names;
mod nist_p521;
mod pem;
mod signatures;
mod store;
mod stream;
#[cfg(test)]
mod tests;
mod trust;

use std::sync::Arc;
use std::time::Duration;

use runtime::tls::Tls;
use security::{Mistake, Scope};
use transport::{CommandError, Download, DownloadError, Platform, ReadError, Side};

pub use authority::{Authority, random_password};
pub use buffered::{Acceptor, Session};
pub use store::read_text;

/// The files and the network of this machine.
#[derive(Clone, Copy, Debug)]
pub struct Os;

impl Platform for Os {
    fn tls(&self, scope: &Scope<'_>, side: Side) -> Result<Arc<dyn Tls>, Mistake> {
        Ok(Arc::new(endpoint::Endpoint::new(scope, side)?))
    }

    fn read_text(&self, file: &str) -> Result<String, ReadError> {
        Ok(read_text(file)?.text)
    }

    #[expect(clippy::disallowed_methods, reason = "it is a part of the configuration")]
    fn java_property(&self, name: &str) -> Option<String> {
        let option = format!("-D{name}=");
        let options = std::env::var("KAFKA_OPTS").ok()?;
        options.split_ascii_whitespace().rev().find_map(|it| it.strip_prefix(&option)).map(str::to_owned)
    }

    fn download(&self, download: &Download<'_>) -> Result<Vec<u8>, DownloadError> {
        issuer::download(download)
    }

    fn output_of(&self, command: &str, timeout: Duration) -> Result<Vec<u8>, CommandError> {
        issuer::output_of(command, timeout)
    }
}
