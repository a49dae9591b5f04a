//! Logins of our client at our server.

use std::sync::{Arc, LazyLock};
use std::time::Duration;

use protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest};
use protocol::{ApiKey, Chunks, Message, Monotonic, Now, Request, Timestamp};

use super::scram::{Credential, Hash, first_users};
use super::{Login, Mechanism, Session, Step, Users};
use crate::{Secret, jwt};

pub const SCRAM: Mechanism = Mechanism::Scram(Hash::Sha256);

struct Everybody;

impl Users for Everybody {
    fn has_password(&self, _: &str, password: &str) -> bool {
        Secret::new("pencil").is(password)
    }

    fn credential(&self, user: &str, hash: Hash) -> Option<Credential> {
        static ALL: LazyLock<Vec<Credential>> = LazyLock::new(|| {
            first_users("SCRAM-SHA-256=[name=a,password=pencil], SCRAM-SHA-512=[name=a,password=\"pencil\"]", || {
                vec![7]
            })
            .unwrap()
        });
        Some(Credential { name: user.into(), ..ALL[hash as usize - 1].clone() })
    }

    fn bearer(&self, token: &str, now: Timestamp) -> Result<(String, Timestamp), jwt::InvalidToken> {
        jwt::tests::rules().validate(token, Some(&jwt::tests::keys()), now)
    }

    fn nonce(&self) -> u128 {
        5
    }
}

pub fn session() -> Session {
    Session::new(Mechanism::ALL.map(|it| (it, Some(Duration::from_secs(300)))).into(), Arc::new(Everybody))
}

pub fn at(seconds: u32) -> Now {
    Now { mono: Monotonic::default() + Duration::from_secs(seconds.into()), wall: Timestamp(i64::from(seconds) * 1000) }
}

fn send<R: Request>(session: &mut Session, now: Now, request: &R) -> Step {
    session.request(now, R::KEY, 1, || request.to_chunks(1).unwrap())
}

pub fn login(mechanism: Mechanism, user: &str, is_right: bool) -> Login {
    let secret = match mechanism {
        Mechanism::Bearer => jwt::tests::token(is_right.into(), "sub", user.into()),
        _ => if is_right { "pencil" } else { "pen" }.to_owned(),
    };
    Login::new(mechanism, user, Secret::new(secret))
}

/// The lifetime of the session, if both ends agree on the login. `change` gets the messages of both.
pub fn log_in(
    session: &mut Session,
    now: Now,
    login: &Login,
    mut change: impl FnMut(Vec<u8>) -> Vec<u8>,
) -> Option<i64> {
    send(session, now, &SaslHandshakeRequest { mechanism: login.mechanism().name().into(), ..Default::default() });
    let (mut attempt, mut message) = login.begin(9);
    loop {
        let request = SaslAuthenticateRequest { auth_bytes: change(message.into()).into(), ..Default::default() };
        let Step::Respond(body) = send(session, now, &request) else { return None };
        let response = SaslAuthenticateResponse::decode_exact(body, 1).unwrap();
        match attempt.take(&change(response.auth_bytes.into())).ok()? {
            Some(next) => message = next,
            None => return Some(response.session_lifetime_ms),
        }
    }
}

fn is_served(session: &mut Session, seconds: u32) -> bool {
    matches!(session.request(at(seconds), ApiKey::Metadata, 1, Chunks::new), Step::Serve)
}

#[test]
fn requests_are_served_from_a_right_login_until_the_end_of_its_session() {
    assert!(!is_served(&mut session(), 0));
    for mechanism in Mechanism::ALL {
        let mut refused = session();
        for is_right in [false, true] {
            assert_eq!(log_in(&mut refused, at(0), &login(mechanism, "a,=b", is_right), |it| it), None);
        }
        assert!(!is_served(&mut refused, 0));
        let mut taken = session();
        let end = if mechanism == Mechanism::Bearer { 200 } else { 300 };
        assert_eq!(log_in(&mut taken, at(0), &login(mechanism, "a,=b", true), |it| it), Some(i64::from(end) * 1000));
        assert_eq!(
            (is_served(&mut taken, end), is_served(&mut taken, end + 1), taken.user()),
            (true, false, Some("a,=b"))
        );
    }
}

#[test]
fn only_the_same_user_with_the_same_mechanism_renews_a_session() {
    for (mechanism, user, renews) in [(SCRAM, "a", true), (SCRAM, "b", false), (Mechanism::Plain, "a", false)] {
        let mut session = session();
        log_in(&mut session, at(0), &login(SCRAM, "a", true), |it| it).unwrap();
        log_in(&mut session, at(400), &login(mechanism, user, true), |it| it);
        assert_eq!(is_served(&mut session, 700), renews);
    }
}

#[test]
fn the_last_message_of_scram_has_the_nonce_of_this_exchange() {
    use base64::Engine as _;
    let ours = format!("{:032x}", 5);
    for (nonce, is_taken) in [(format!("x{ours}"), true), (format!("xx{ours}"), true), (format!("yx{ours}"), false)] {
        let mut session = session();
        let handshake = SaslHandshakeRequest { mechanism: SCRAM.name().into(), ..Default::default() };
        session.request(at(0), ApiKey::SaslHandshake, 0, || handshake.to_chunks(0).unwrap());
        session.bare_message(at(0), b"n,,n=a,r=x");
        let messages = format!("n=a,r=x,r=x{ours},s=Bw==,i=4096,c=biws,r={nonce}");
        let (proof, _) = Hash::Sha256.proof(&Hash::Sha256.salted("pencil", &[7], 4096), &messages);
        let proof = base64::engine::general_purpose::STANDARD.encode(proof);
        session.bare_message(at(0), format!("c=biws,r={nonce},p={proof}").as_bytes());
        assert_eq!(session.user().is_some(), is_taken, "{nonce}");
    }
}
