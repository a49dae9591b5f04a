//! The server's end of TLS on buffers, for a caller that polls its own sockets.

use std::io::{self, Read, Write};

use rustls::ServerConnection;
use security::Properties;
use transport::Side;

use crate::causes::explained;
use crate::endpoint::Endpoint;

pub struct Acceptor(Endpoint);

impl Acceptor {
    /// Both texts are PEM. With an `authority`, clients need a certificate of it.
    pub fn new(key_and_chain: &str, authority: Option<&str>) -> io::Result<Self> {
        let own = [("ssl.keystore.key", key_and_chain), ("ssl.keystore.certificate.chain", key_and_chain)];
        let all = Properties::from_iter(own.into_iter().chain(authority.map(|it| ("ssl.truststore.certificates", it))));
        let side = authority.map_or(Side::Server, |_| Side::Mutual { is_required: true });
        Endpoint::new(&all.common(), side).map(Self).map_err(|mistake| io::Error::other(mistake.to_string()))
    }

    pub fn accept(&self) -> io::Result<Session> {
        let mut session = self.0.accepted()?;
        session.set_buffer_limit(None);
        Ok(Session(session))
    }
}

pub struct Session(ServerConnection);

impl Session {
    /// Takes bytes of the peer, and returns the plain text that they complete.
    pub fn decrypt(&mut self, mut received: &[u8]) -> io::Result<Vec<u8>> {
        let mut plain = Vec::new();
        while !received.is_empty() && self.0.read_tls(&mut received)? > 0 {
            let state = self.0.process_new_packets().map_err(|error| explained(&error))?;
            self.0.reader().take(state.plaintext_bytes_to_read() as u64).read_to_end(&mut plain)?;
        }
        Ok(plain)
    }

    /// Takes plain text, and returns all that is to be sent.
    pub fn encrypt(&mut self, plain: &[u8]) -> Vec<u8> {
        let mut out = Vec::new();
        self.0.writer().write_all(plain).expect("its buffer has no limit");
        while self.0.wants_write() {
            self.0.write_tls(&mut out).expect("a Vec takes everything");
        }
        out
    }
}
