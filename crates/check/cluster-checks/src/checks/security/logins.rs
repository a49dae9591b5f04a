//! C-LOGIN: a node serves a SASL connection only while it is authenticated, and SCRAM uses the credentials in the
//! node's metadata.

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

use crate::checks::security::client::Sender;
use crate::checks::security::needs;
use crate::display::BracedList;
use crate::event::MessageTimes;
use crate::protocol_rule::context::{SLACK, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{OrSkip, RuleResult};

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

/// Stands for PLAIN, and for any other mechanism that is not SCRAM.
const NOT_SCRAM: i8 = 0;
/// The numbers of the SCRAM mechanisms in Kafka's metadata records.
const SCRAM_SHA_256: i8 = 1;
const SCRAM_SHA_512: i8 = 2;

/// The SASL state of one connection, derived from its messages.
#[derive(Default)]
pub struct SaslState {
    /// The authenticated user, and the time of the last successful authentication.
    pub session: Option<(Str, Time)>,
    /// The mechanism of the authentication that is in progress.
    mechanism: Option<i8>,
    /// The user of a SCRAM authentication in progress, once the node has sent its challenge.
    challenged_user: Option<Str>,
}

/// The value of an attribute in a SCRAM message. `name` includes the equals sign.
fn scram_attribute<'a>(message: &'a [u8], name: &str) -> Option<&'a str> {
    str::from_utf8(message).ok()?.split(',').find_map(|attribute| attribute.strip_prefix(name))
}

/// The user name in SCRAM's client-first message, with its commas and equals signs unescaped.
fn scram_user(client_first_message: &[u8]) -> Option<Str> {
    Some(scram_attribute(client_first_message, "n=")?.replace("=2C", ",").replace("=3D", "=").into())
}

impl SaslState {
    pub(crate) const fn is_under_way(&self) -> bool {
        self.mechanism.is_some()
    }

    /// Applies a SaslHandshake or SaslAuthenticate response. Returns the user if the authentication has failed.
    pub fn apply_response(&mut self, request: &WireMessage, response: &WireMessage) -> Option<Str> {
        if request.frame.api == ApiKey::SaslHandshake {
            response.decode::<SaslHandshakeResponse>().filter(|it| it.error_code == 0)?;
            self.mechanism = Some(match &*request.decode::<SaslHandshakeRequest>()?.mechanism {
                "SCRAM-SHA-256" => SCRAM_SHA_256,
                "SCRAM-SHA-512" => SCRAM_SHA_512,
                _ => NOT_SCRAM,
            });
            return None;
        }

        // SCRAM takes two SaslAuthenticate requests. PLAIN takes one, of the form `authzid NUL user NUL password`.
        let mechanism = self.mechanism.take()?;
        let challenged_user = self.challenged_user.take();
        let message = &request.decode::<SaslAuthenticateRequest>()?.auth_bytes;
        let (user, completes_authentication) = match challenged_user {
            Some(user) => (user, true),
            None if mechanism != NOT_SCRAM => (scram_user(message)?, false),
            None => (str::from_utf8(message).ok()?.split('\0').nth(1)?.into(), true),
        };

        if response.decode::<SaslAuthenticateResponse>()?.error_code != 0 {
            self.session = None;
            return Some(user);
        }
        if completes_authentication {
            self.session = Some((user, response.written_at()));
        } else {
            self.mechanism = Some(mechanism);
            self.challenged_user = Some(user);
        }
        None
    }

    /// Checks any response on the connection. This runs before [`Self::apply_response`] for the same response.
    pub(crate) fn check_response(&self, exchange: &Exchange<'_>, client: &Sender<'_>) -> RuleResult {
        match (exchange.request.frame.api, &self.session) {
            (ApiKey::SaslAuthenticate, _) => self.check_challenge(exchange, client)?,
            (ApiKey::ApiVersions | ApiKey::SaslHandshake, _) => {}
            _ if self.is_under_way() => {
                let mut codes = SortedSet::new();
                exchange.count_if_unchecked(needs::visit_entries(exchange, &mut |_, code| _ = codes.insert(code)));
                exchange.require(
                    codes == [ErrorCode::IllegalSaslState.code()].into(),
                    DURING_LOGIN,
                    format_args!("the error codes are {}", BracedList(codes.iter().copied().map(ErrorCode::from_code))),
                );
            }
            (_, None) => {
                exchange.require(false, WITHOUT_LOGIN, format_args!("the connection has no principal"));
            }
            (_, Some((user, since))) => exchange.with_name(Name::User(user)).require(
                client.limits.reauthentication_interval.is_zero()
                    || exchange.monotonic_time_at(exchange.read_at)
                        <= exchange.monotonic_time_at(*since) + client.limits.reauthentication_interval + SLACK,
                AFTER_SESSION,
                format_args!(
                    "last authenticated at {}, with a session lifetime of {}",
                    Seconds(since.0),
                    Seconds(nanos(client.limits.reauthentication_interval))
                ),
            ),
        }
        Ok(())
    }

    /// Checks that a SCRAM challenge has the salt from the node's metadata, and that only an unknown user gets none.
    fn check_challenge(&self, exchange: &Exchange<'_>, client: &Sender<'_>) -> RuleResult {
        let mechanism =
            self.mechanism.filter(|it| *it != NOT_SCRAM && self.challenged_user.is_none()).or_not_applicable()?;
        let (request, response) = exchange.decode::<SaslAuthenticateRequest>()?;
        let user = request.auth_bytes.strip_prefix(b"n,,").and_then(scram_user).or_not_applicable()?;
        let salt = scram_attribute(&response.auth_bytes, "s=").and_then(|salt| STANDARD.decode(salt).ok());
        let mut known = client.versions.clone().map(|version| client.committed.salt(version, &user, mechanism));
        exchange.with_name(Name::User(&user)).require(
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
