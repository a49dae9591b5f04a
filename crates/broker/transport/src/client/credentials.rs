//! What a process shows when it connects, and its side of SASL.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use protocol::{ErrorCode, Monotonic, Request};
use rand::RngExt as _;
use runtime::{Address, BoxFuture, Env, Post, lock};
use security::sasl::Login;

use super::driver::{self, Order};
use super::error::Reason;
use super::request::{self, EncodedRequest};
use crate::encryption::Encryption;

/// Gives the login for a connection. It may have to fetch a token.
pub type Logins = Box<dyn Fn(&Env) -> BoxFuture<Result<Arc<Login>, String>> + Send + Sync>;

/// The reason of a connection that TLS or SASL has ended. [`Credentials::last_failure`] says more.
const REFUSED: Reason = Reason::Io(std::io::ErrorKind::PermissionDenied);

/// The two kinds of listeners, for which a node has different credentials.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Peer {
    Broker,
    Controller,
}

/// TLS, SASL, or both.
pub struct Credentials {
    pub(super) encryption: Option<Encryption>,
    logins: Option<Logins>,
    last_failure: Mutex<Option<String>>,
}

/// By [`Peer`]. They belong to the process, since the options of connections are released types that cannot grow.
#[derive(Clone, Default)]
struct OfProcess([Option<Arc<Credentials>>; 2]);

impl Credentials {
    pub fn new(encryption: Option<Encryption>, logins: Option<Logins>) -> Arc<Self> {
        Arc::new(Self { encryption, logins, last_failure: Mutex::default() })
    }

    /// All connections that the process opens to such peers from now on use these.
    pub fn install(self: Arc<Self>, env: &Env, peer: Peer) {
        let locals = env.locals().expect("a host with credentials keeps the values of its process");
        let mut all: OfProcess = locals.get().as_deref().cloned().unwrap_or_default();
        all.0[peer as usize] = Some(self);
        locals.set(all);
    }

    pub fn installed(env: &Env, peer: Peer) -> Option<Arc<Self>> {
        env.locals()?.get::<OfProcess>()?.0[peer as usize].clone()
    }

    pub const fn encryption(&self) -> Option<&Encryption> {
        self.encryption.as_ref()
    }

    /// Why a handshake or a login has last failed.
    pub fn last_failure(&self) -> Option<String> {
        lock(&self.last_failure).clone()
    }

    pub(super) fn failed(&self, address: &Address, why: String) -> Reason {
        if lock(&self.last_failure).replace(why.clone()).as_ref() != Some(&why) {
            tracing::warn!(%address, "no secure connection: {why}");
        }
        REFUSED
    }

    /// Logs in, and returns when the connection has to do so again.
    pub(super) async fn log_in(&self, env: &Env, orders: &Post<Order>, timeout: Duration) -> Result<Monotonic, String> {
        let Some(logins) = &self.logins else { return Ok(Monotonic::NEVER) };
        let login = logins(env).await?;
        let mechanism = login.mechanism().name();
        let offered =
            ask(orders, &SaslHandshakeRequest { mechanism: mechanism.into(), ..Default::default() }, timeout).await?;
        match ErrorCode::from_code(offered.error_code) {
            ErrorCode::None => {}
            ErrorCode::UnsupportedSaslMechanism => {
                return Err(format!("the listener lacks {mechanism}; it has {}", offered.mechanisms.join(", ")));
            }
            code => return Err(format!("the listener takes no login ({code}): compare security.protocol")),
        }
        let (mut attempt, mut message) = login.begin(env.rng(&format!("nonce {}", env.serial("nonce"))).random());
        loop {
            let sent = env.mono();
            let request = SaslAuthenticateRequest { auth_bytes: message.into(), ..Default::default() };
            let response = ask(orders, &request, timeout).await?;
            if response.error_code != 0 {
                let code = ErrorCode::from_code(response.error_code);
                return Err(format!("{code}: {}", response.error_message.unwrap_or_default().escape_debug()));
            }
            match (attempt.take(&response.auth_bytes)?, u32::try_from(response.session_lifetime_ms)) {
                (Some(next), _) => message = next,
                // A broker takes one re-authentication a second.
                (None, Ok(ms @ 1..)) => {
                    return Ok(
                        (sent + Duration::from_millis(ms.into()) * 4 / 5).max(env.mono() + Duration::from_secs(1))
                    );
                }
                (None, _) => return Ok(Monotonic::NEVER),
            }
        }
    }
}

/// Version 1 of both requests is that of Kafka 2.2.
async fn ask<R: Request>(orders: &Post<Order>, request: &R, timeout: Duration) -> Result<R::Response, String> {
    let response = async { request::decode(driver::ask(orders, EncodedRequest::new(request, 1)?, timeout).await?, 1) };
    response.await.map_err(|error| format!("{}: {error}", R::KEY))
}
