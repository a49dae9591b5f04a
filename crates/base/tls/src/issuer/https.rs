//! Our TLS for the client of HTTP, so that the issuer's certificate is judged by the same rules as a broker's.

use std::fmt;
use std::io::{Read as _, Write as _};
use std::sync::Arc;

use rustls::{ClientConnection, StreamOwned};
use security::Mistake;
use ureq::Error;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, Transport, TransportAdapter,
};

use crate::endpoint::Endpoint;

/// Encrypts the connections for `https:` URLs. The error is for the first of those, since `http:` needs no stores.
pub struct Https(pub Result<Arc<Endpoint>, Mistake>);

impl fmt::Debug for Https {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Https")
    }
}

impl<T: Transport> Connector<T> for Https {
    type Out = Box<dyn Transport>;

    fn connect(&self, details: &ConnectionDetails<'_>, plain: Option<T>) -> Result<Option<Self::Out>, Error> {
        let Some(plain) = plain else { return Ok(None) };
        if !details.needs_tls() {
            return Ok(Some(plain.boxed()));
        }
        let endpoint = self.0.as_ref().map_err(|mistake| Error::Other(mistake.to_string().into()))?;
        let session = endpoint.connecting(details.uri.host().unwrap_or_default().trim_matches(['[', ']']))?;
        let socket = TransportAdapter::new(plain.boxed(), details.current_time.clone());
        let buffers = LazyBuffers::new(details.config.input_buffer_size(), details.config.output_buffer_size());
        Ok(Some(Box::new(Encrypted { stream: StreamOwned::new(session, socket), buffers })))
    }
}

/// Its first write makes the handshake.
struct Encrypted {
    stream: StreamOwned<ClientConnection, TransportAdapter>,
    buffers: LazyBuffers,
}

impl fmt::Debug for Encrypted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Encrypted")
    }
}

impl Transport for Encrypted {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.buffers
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.stream.sock.set_timeout(timeout);
        self.stream.write_all(&self.buffers.output()[..amount])?;
        Ok(self.stream.flush()?)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.stream.sock.set_timeout(timeout);
        let bytes = self.stream.read(self.buffers.input_append_buf())?;
        self.buffers.input_appended(bytes);
        Ok(bytes > 0)
    }

    /// No connection is used a second time.
    fn is_open(&mut self) -> bool {
        false
    }

    fn is_tls(&self) -> bool {
        true
    }
}
