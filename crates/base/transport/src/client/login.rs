//! The client's side of SASL on a connection.

use std::sync::Arc;
use std::time::Duration;

use protocol::messages::{SaslAuthenticateRequest, SaslHandshakeRequest};
use protocol::{ErrorCode, ErrorName, Monotonic, Request};
use rand::RngExt as _;
use runtime::credentials::{Credentials, LoginSource, SaslError, SaslExchange, SaslLogin};
use runtime::{Address, Env, Post};
use security::sasl::{Attempt, Login};

use super::driver::{self, Order};
use super::error::Reason;
use super::login_error::LoginError;
use super::request::{self, EncodedRequest};

/// A login with the mechanisms of the crate `security`, as credentials hold it.
pub fn sasl_login(login: Arc<Login>) -> Arc<dyn SaslLogin> {
    Arc::new(OwnLogin(login))
}

struct OwnLogin(Arc<Login>);

impl SaslLogin for OwnLogin {
    fn mechanism(&self) -> &'static str {
        self.0.mechanism().name()
    }

    fn begin(&self, nonce: u128) -> (Box<dyn SaslExchange + '_>, String) {
        let (attempt, first) = self.0.begin(nonce);
        (Box::new(OwnExchange(attempt)), first)
    }
}

struct OwnExchange<'a>(Attempt<'a>);

impl SaslExchange for OwnExchange<'_> {
    fn take(&mut self, reply: &[u8]) -> Result<Option<String>, SaslError> {
        self.0.take(reply).map_err(|error| Arc::new(error) as SaslError)
    }
}

/// Notes why TLS or SASL has ended a connection, and returns its reason. `Credentials::last_failure` says more.
pub(super) fn refused(credentials: &Credentials, address: &Address, error: &dyn std::error::Error) -> Reason {
    let why = error.to_string();
    if credentials.note_failure(&why) {
        tracing::warn!(%address, "no secure connection: {why}");
    }
    Reason::Io(std::io::ErrorKind::PermissionDenied)
}

/// Logs in, and returns when the connection has to do so again.
pub(super) async fn log_in(
    credentials: &Credentials,
    env: &Env,
    orders: &Post<Order>,
    timeout: Duration,
) -> Result<Monotonic, LoginError> {
    let login = match credentials.logins() {
        None => return Ok(Monotonic::NEVER),
        Some(LoginSource::Fixed(login)) => Arc::clone(login),
        Some(LoginSource::Tokens(tokens)) => {
            let tokens = Arc::clone(tokens);
            let clock = env.clone();
            env.in_background(async move { tokens.login(&|| clock.now().wall) }).await?
        }
    };
    let mechanism = login.mechanism();
    let offered =
        ask(orders, &SaslHandshakeRequest { mechanism: mechanism.into(), ..Default::default() }, timeout).await?;
    match ErrorCode::from_code(offered.error_code) {
        ErrorCode::None => {}
        ErrorCode::UnsupportedSaslMechanism => {
            return Err(LoginError::UnsupportedMechanism { mechanism, offered: offered.mechanisms });
        }
        _ => return Err(LoginError::NoSasl { code: ErrorName(offered.error_code) }),
    }
    let (mut exchange, mut message) = login.begin(env.rng(&format!("nonce {}", env.serial("nonce"))).random());
    loop {
        let sent = env.mono();
        let request = SaslAuthenticateRequest { auth_bytes: message.into(), ..Default::default() };
        let response = ask(orders, &request, timeout).await?;
        if response.error_code != 0 {
            let code = ErrorName(response.error_code);
            return Err(LoginError::Refused { code, message: response.error_message.unwrap_or_default() });
        }
        match (exchange.take(&response.auth_bytes)?, u32::try_from(response.session_lifetime_ms)) {
            (Some(next), _) => message = next,
            // A broker takes one re-authentication a second.
            (None, Ok(ms @ 1..)) => {
                return Ok((sent + Duration::from_millis(ms.into()) * 4 / 5).max(env.mono() + Duration::from_secs(1)));
            }
            (None, _) => return Ok(Monotonic::NEVER),
        }
    }
}

/// Version 1 of both requests is that of Kafka 2.2.
async fn ask<R: Request>(orders: &Post<Order>, request: &R, timeout: Duration) -> Result<R::Response, LoginError> {
    let response = async { request::decode(driver::ask(orders, EncodedRequest::new(request, 1)?, timeout).await?, 1) };
    response.await.map_err(|error| LoginError::Request { api: R::KEY, error })
}
