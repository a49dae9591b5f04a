//! What a process shows when it connects: TLS, a login with SASL, or both.

use std::error::Error;
use std::fmt;
use std::sync::{Arc, Mutex};

use protocol::Timestamp;

use crate::sync::lock;
use crate::tls::Encryption;

/// Why there is no login, or why a server's reply is not accepted. Connections may share the error of one attempt.
pub type SaslError = Arc<dyn Error + Send + Sync>;

/// A user with its secret, for one mechanism of SASL.
pub trait SaslLogin: Send + Sync {
    /// The name of the mechanism, as in a handshake.
    fn mechanism(&self) -> &'static str;

    /// Begins an exchange, and returns its first message.
    fn begin(&self, nonce: u128) -> (Box<dyn SaslExchange + '_>, String);
}

/// The client's side of one exchange of SASL.
pub trait SaslExchange: Send {
    /// Takes the server's reply. Returns the next message, or `None` if the client is logged in.
    fn take(&mut self, reply: &[u8]) -> Result<Option<String>, SaslError>;
}

/// Gives logins whose tokens expire.
pub trait TokenSource: Send + Sync {
    /// The login for a connection that opens now. It may block while it fetches a token.
    fn login(&self, clock: &dyn Fn() -> Timestamp) -> Result<Arc<dyn SaslLogin>, SaslError>;
}

/// Where each connection gets its login.
#[derive(Clone)]
pub enum LoginSource {
    /// The same login for all.
    Fixed(Arc<dyn SaslLogin>),
    /// A login with the latest token.
    Tokens(Arc<dyn TokenSource>),
}

/// The two kinds of listeners, for which a node has different credentials.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Peer {
    /// A listener for clients and brokers.
    Broker,
    /// A listener of the quorum.
    Controller,
}

/// TLS, SASL, or both.
pub struct Credentials {
    encryption: Option<Encryption>,
    logins: Option<LoginSource>,
    last_failure: Mutex<Option<String>>,
}

impl Credentials {
    /// Credentials with which nothing has failed yet.
    pub fn new(encryption: Option<Encryption>, logins: Option<LoginSource>) -> Arc<Self> {
        Arc::new(Self { encryption, logins, last_failure: Mutex::default() })
    }

    /// The client's end of TLS.
    pub const fn encryption(&self) -> Option<&Encryption> {
        self.encryption.as_ref()
    }

    /// Where logins come from.
    pub const fn logins(&self) -> Option<&LoginSource> {
        self.logins.as_ref()
    }

    /// Why a handshake or a login has last failed.
    pub fn last_failure(&self) -> Option<String> {
        lock(&self.last_failure).clone()
    }

    /// Notes why a handshake or a login has failed. Returns whether the failure before it had another reason.
    pub fn note_failure(&self, why: &str) -> bool {
        lock(&self.last_failure).replace(why.to_owned()).as_deref() != Some(why)
    }
}

/// The credentials of a process. As with Java's JAAS, all of its clients use them without naming them.
#[derive(Clone, Default, Debug)]
pub(crate) struct ProcessCredentials {
    for_brokers: Option<Arc<Credentials>>,
    for_controllers: Option<Arc<Credentials>>,
}

impl ProcessCredentials {
    pub(crate) fn get(&self, peer: Peer) -> Option<Arc<Credentials>> {
        match peer {
            Peer::Broker => self.for_brokers.clone(),
            Peer::Controller => self.for_controllers.clone(),
        }
    }

    pub(crate) fn set(&mut self, peer: Peer, credentials: Arc<Credentials>) {
        match peer {
            Peer::Broker => self.for_brokers = Some(credentials),
            Peer::Controller => self.for_controllers = Some(credentials),
        }
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}
