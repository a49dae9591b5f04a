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
use super::login_error::{LoginError, TokenError};
use super::request::{self, EncodedRequest};
use crate::encryption::Encryption;

/// Gives the login for a connection. It may have to fetch a token; connections share the error of one attempt.
pub type Logins = Box<dyn Fn(&Env) -> BoxFuture<Result<Arc<Login>, Arc<TokenError>>> + Send + Sync>;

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

/// The credentials of a process. As with Java's JAAS, all of its clients use them without naming them.
#[derive(Clone, Default)]
struct ProcessCredentials {
    for_brokers: Option<Arc<Credentials>>,
    for_controllers: Option<Arc<Credentials>>,
}

impl Credentials {
    pub fn new(encryption: Option<Encryption>, logins: Option<Logins>) -> Arc<Self> {
        Arc::new(Self { encryption, logins, last_failure: Mutex::default() })
    }

    /// All connections that the process opens to such peers from now on use these.
    pub fn install(self: Arc<Self>, env: &Env, peer: Peer) {
        let locals = env.locals().expect("a host with credentials keeps the values of its process");
        let mut all: ProcessCredentials = locals.get().as_deref().cloned().unwrap_or_default();
        match peer {
            Peer::Broker => all.for_brokers = Some(self),
            Peer::Controller => all.for_controllers = Some(self),
        }
        locals.set(all);
    }

    pub fn installed(env: &Env, peer: Peer) -> Option<Arc<Self>> {
        let all = env.locals()?.get::<ProcessCredentials>()?;
        match peer {
            Peer::Broker => all.for_brokers.clone(),
            Peer::Controller => all.for_controllers.clone(),
        }
    }

    pub const fn encryption(&self) -> Option<&Encryption> {
        self.encryption.as_ref()
    }

    /// Why a handshake or a login has last failed.
    pub fn last_failure(&self) -> Option<String> {
        lock(&self.last_failure).clone()
    }

    pub(super) fn failed(&self, address: &Address, error: &dyn std::error::Error) -> Reason {
        let why = error.to_string();
        if lock(&self.last_failure).replace(why.clone()).as_ref() != Some(&why) {
            tracing::warn!(%address, "no secure connection: {why}");
        }
        REFUSED
    }

    /// Logs in, and returns when the connection has to do so again.
    pub(super) async fn log_in(
        &self,
        env: &Env,
        orders: &Post<Order>,
        timeout: Duration,
    ) -> Result<Monotonic, LoginError> {
        let Some(logins) = &self.logins else { return Ok(Monotonic::NEVER) };
        let login = logins(env).await?;
        let mechanism = login.mechanism().name();
        let offered =
            ask(orders, &SaslHandshakeRequest { mechanism: mechanism.into(), ..Default::default() }, timeout).await?;
        match ErrorCode::from_code(offered.error_code) {
            ErrorCode::None => {}
            ErrorCode::UnsupportedSaslMechanism => {
                return Err(LoginError::UnsupportedMechanism { mechanism, offered: offered.mechanisms });
            }
            code => return Err(LoginError::NoSasl { code }),
        }
        let (mut attempt, mut message) = login.begin(env.rng(&format!("nonce {}", env.serial("nonce"))).random());
        loop {
            let sent = env.mono();
            let request = SaslAuthenticateRequest { auth_bytes: message.into(), ..Default::default() };
            let response = ask(orders, &request, timeout).await?;
            if response.error_code != 0 {
                let code = ErrorCode::from_code(response.error_code);
                return Err(LoginError::Refused { code, message: response.error_message.unwrap_or_default() });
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
async fn ask<R: Request>(orders: &Post<Order>, request: &R, timeout: Duration) -> Result<R::Response, LoginError> {
    let response = async { request::decode(driver::ask(orders, EncodedRequest::new(request, 1)?, timeout).await?, 1) };
    response.await.map_err(|error| LoginError::Request { api: R::KEY, error })
}
