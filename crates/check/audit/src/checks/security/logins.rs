//! C-LOGIN: a connection is served only during a session, and SCRAM uses the credentials of the node's metadata.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use collections::SortedSet;
use history::Seconds;
use protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};
use protocol::run_time::{Time, nanos};
use protocol::{ApiKey, ErrorCode, Str};
use runtime::WireMessage;

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{SLACK, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling};
use crate::checks::security::client::Client;
use crate::checks::security::needs;
use crate::event::MessageTimes;
use crate::words::Listed;

rules! {
    /// A request between SaslHandshake and the end of authentication must get ILLEGAL_SASL_STATE.
    DURING_LOGIN = "authenticated/during-login",
        "a node served a request while SASL authentication was still in progress", tags: [ClientHarm];
    /// Only ApiVersions and the SASL APIs are allowed before authentication.
    WITHOUT_LOGIN = "authenticated/without-login", "a node served a request on an unauthenticated connection",
        tags: [ClientHarm];
    /// Only ApiVersions and the SASL APIs are allowed once `connections.max.reauth.ms` has passed.
    AFTER_SESSION = "authenticated/after-session",
        "a node served a request after the connection's SASL session had expired", tags: [ClientHarm];
    /// SCRAM must use the users and salts in the node's metadata.
    CREDENTIAL = "authenticated/credential", "a node used a SCRAM credential that differs from its metadata",
        tags: [Critical];
}

/// SASL on one connection, as its messages show it.
#[derive(Default)]
pub struct Login {
    /// The user, and when it has last logged in.
    pub session: Option<(Str, Time)>,
    /// During an exchange: the number of SCRAM's mechanism, or 0 for PLAIN.
    mechanism: Option<i8>,
    /// The user of an exchange of SCRAM that has got its challenge.
    challenged: Option<Str>,
}

/// A field of a message of SCRAM.
fn field<'a>(message: &'a [u8], name: &str) -> Option<&'a str> {
    str::from_utf8(message).ok()?.split(',').find_map(|field| field.strip_prefix(name))
}

fn scram_user(first: &[u8]) -> Option<Str> {
    Some(field(first, "n=")?.replace("=2C", ",").replace("=3D", "=").into())
}

impl Login {
    pub const fn is_under_way(&self) -> bool {
        self.mechanism.is_some()
    }

    /// Takes a response of SASL. Returns the user whose login it refuses.
    pub fn written(&mut self, request: &WireMessage, response: &WireMessage) -> Option<Str> {
        if request.frame.api == ApiKey::SaslHandshake {
            response.decode::<SaslHandshakeResponse>().filter(|it| it.error_code == 0)?;
            self.mechanism = Some(match &*request.decode::<SaslHandshakeRequest>()?.mechanism {
                "SCRAM-SHA-256" => 1,
                "SCRAM-SHA-512" => 2,
                _ => 0,
            });
            return None;
        }
        let mechanism = self.mechanism.take()?;
        let challenged = self.challenged.take();
        let message = &request.decode::<SaslAuthenticateRequest>()?.auth_bytes;
        let (user, is_last) = match challenged {
            Some(user) => (user, true),
            None if mechanism > 0 => (scram_user(message)?, false),
            None => (str::from_utf8(message).ok()?.split('\0').nth(1)?.into(), true),
        };
        if response.decode::<SaslAuthenticateResponse>()?.error_code != 0 {
            self.session = None;
            return Some(user);
        }
        if is_last {
            self.session = Some((user, response.written_at()));
        } else {
            self.mechanism = Some(mechanism);
            self.challenged = Some(user);
        }
        None
    }

    /// Checks a response before it is taken.
    pub fn judge(&self, x: &Exchange<'_>, client: &Client<'_>) -> Ruling {
        match (x.request.frame.api, &self.session) {
            (ApiKey::SaslAuthenticate, _) => self.check_challenge(x, client)?,
            (ApiKey::ApiVersions | ApiKey::SaslHandshake, _) => {}
            _ if self.is_under_way() => {
                let mut codes = SortedSet::new();
                x.count(needs::parts(x, &mut |_, code| _ = codes.insert(code)));
                x.require(
                    codes == [ErrorCode::IllegalSaslState.code()].into(),
                    DURING_LOGIN,
                    format_args!("the error codes are {}", Listed(codes.iter().copied().map(ErrorCode::from_code))),
                );
            }
            (_, None) => {
                x.require(false, WITHOUT_LOGIN, format_args!("the connection has no principal"));
            }
            (_, Some((user, since))) => x.about("user", user).require(
                client.limits.login.is_zero() || x.shown(x.read_at) <= x.shown(*since) + client.limits.login + SLACK,
                AFTER_SESSION,
                format_args!(
                    "last authenticated at {}, with a session lifetime of {}",
                    Seconds(since.0),
                    Seconds(nanos(client.limits.login))
                ),
            ),
        }
        Ok(())
    }

    fn check_challenge(&self, x: &Exchange<'_>, client: &Client<'_>) -> Ruling {
        let mechanism = self.mechanism.filter(|it| *it > 0 && self.challenged.is_none()).or_no_item()?;
        let (request, response) = x.decode::<SaslAuthenticateRequest>()?;
        let user = request.auth_bytes.strip_prefix(b"n,,").and_then(scram_user).or_no_item()?;
        let salt = field(&response.auth_bytes, "s=").and_then(|salt| STANDARD.decode(salt).ok());
        let mut known = client.versions.clone().map(|version| client.committed.salt(version, &user, mechanism));
        x.about("user", &user).require(
            known.any(|known| known.map(|it| &it[..]) == salt.as_deref()),
            CREDENTIAL,
            format_args!(
                "{}",
                if salt.is_some() { "the SCRAM challenge has a different salt" } else { "the node rejected the user" }
            ),
        );
        Ok(())
    }
}
