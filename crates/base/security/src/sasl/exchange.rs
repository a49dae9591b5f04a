//! The server's side of each mechanism.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use instrument::inject;
use protocol::Timestamp;

use super::error::AuthenticationError;
use super::mechanism::Mechanism;
use super::scram::{Credential, Hash};
use crate::jwt::InvalidToken;

/// The users of a listener.
pub trait Users: Send + Sync {
    fn has_password(&self, user: &str, password: &str) -> bool;
    fn credential(&self, user: &str, hash: Hash) -> Option<Credential>;
    /// The user of a valid token, and its end.
    fn bearer(&self, token: &str, now: Timestamp) -> Result<(String, Timestamp), InvalidToken>;
    /// A number that nobody can guess.
    fn nonce(&self) -> u128;
}

/// Which message comes next.
pub(super) enum Exchange {
    First(Mechanism),
    Proof(Box<Challenged>),
    /// That by which the client acknowledges the refusal of its token.
    Acknowledgement(InvalidToken),
}

pub(super) struct Challenged {
    hash: Hash,
    credential: Credential,
    /// The last message without its proof. librdkafka before 2.6.1 repeats its own nonce, which is the second form.
    beginnings: [String; 2],
    messages: String,
}

pub(super) enum Progress {
    Next(Exchange),
    Done { user: String, until: Option<Timestamp> },
}

impl Exchange {
    /// The reply to a message, and how it goes on.
    pub fn take(
        self,
        message: &[u8],
        users: &dyn Users,
        now: Timestamp,
    ) -> Result<(String, Progress), AuthenticationError> {
        let message = str::from_utf8(message).map_err(|_| AuthenticationError::Malformed)?;
        match self {
            Self::First(Mechanism::Plain) => plain(message, users).map(|done| (String::new(), done)),
            Self::First(Mechanism::Scram(hash)) => challenge(hash, message, users),
            Self::First(Mechanism::Bearer) => bearer(message, users, now),
            Self::Proof(challenged) => challenged.verify(message).ok_or(AuthenticationError::WrongPassword),
            Self::Acknowledgement(why) => Err(AuthenticationError::Token(why)),
        }
    }
}

fn plain(message: &str, users: &dyn Users) -> Result<Progress, AuthenticationError> {
    let [acts_as, user, password] = message.splitn(4, '\0').collect::<Vec<_>>()[..] else {
        return Err(AuthenticationError::Malformed);
    };
    if user.is_empty() || password.is_empty() || !users.has_password(user, password) {
        return Err(AuthenticationError::WrongPassword);
    }
    done(user, acts_as, None)
}

fn done(user: &str, acts_as: &str, until: Option<Timestamp>) -> Result<Progress, AuthenticationError> {
    if acts_as.is_empty() || acts_as == user {
        Ok(Progress::Done { user: user.to_owned(), until })
    } else {
        Err(AuthenticationError::OtherAuthorizationId)
    }
}

/// Splits `n,a=NAME,REST`.
fn after_header(message: &str) -> Option<(String, &str)> {
    let (acts_as, rest) = message.strip_prefix("n,")?.split_once(',')?;
    Some((if acts_as.is_empty() { String::new() } else { unescaped(acts_as.strip_prefix("a=")?)? }, rest))
}

/// As in Kafka, a name is ASCII.
fn unescaped(name: &str) -> Option<String> {
    let has_valid_escapes = name.split('=').skip(1).all(|behind| behind.starts_with("2C") || behind.starts_with("3D"));
    (is_ascii_text(name) && has_valid_escapes).then(|| name.replace("=2C", ",").replace("=3D", "="))
}

fn is_ascii_text(text: &str) -> bool {
    !text.is_empty() && text.is_ascii() && !text.contains('\0')
}

/// Splits the `NAME=VALUE` of an extension.
fn extension(pair: &str) -> Result<(&str, &str), AuthenticationError> {
    match pair.split_once('=') {
        Some((name, value))
            if !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphabetic()) && is_ascii_text(value) =>
        {
            Ok((name, value))
        }
        _ => Err(AuthenticationError::MalformedExtension),
    }
}

fn challenge(hash: Hash, message: &str, users: &dyn Users) -> Result<(String, Progress), AuthenticationError> {
    const BYTES_MAX: usize = 4_096;
    if message.len() > BYTES_MAX {
        return Err(AuthenticationError::Malformed);
    }
    let (acts_as, bare) = after_header(message).ok_or(AuthenticationError::Malformed)?;
    let mut fields = bare.split(',');
    let mut field = |name| {
        fields
            .next()
            .and_then(|it| it.strip_prefix(name))
            .filter(|it| !it.is_empty())
            .ok_or(AuthenticationError::Malformed)
    };
    let user = unescaped(field("n=")?).ok_or(AuthenticationError::MalformedName)?;
    let theirs = field("r=")?;
    if !theirs.bytes().all(|it| it.is_ascii_graphic()) {
        return Err(AuthenticationError::Malformed);
    }
    for pair in fields {
        let (name, value) = extension(pair)?;
        if name == "tokenauth" && value.eq_ignore_ascii_case("true") {
            return Err(AuthenticationError::DelegationToken);
        }
    }
    done(&user, &acts_as, None)?;
    let credential = users.credential(&user, hash).ok_or(AuthenticationError::WrongPassword)?;
    let nonce = format!("{theirs}{:032x}", users.nonce());
    let reply = format!("r={nonce},s={},i={}", STANDARD.encode(&credential.salt), credential.iterations);
    let header = STANDARD.encode(&message[..message.len() - bare.len()]);
    let beginnings = ["", theirs].map(|again| format!("c={header},r={again}{nonce}"));
    let challenged = Challenged { hash, credential, beginnings, messages: format!("{bare},{reply}") };
    Ok((reply, Progress::Next(Exchange::Proof(Box::new(challenged)))))
}

impl Challenged {
    fn verify(&self, message: &str) -> Option<(String, Progress)> {
        let (last, proof) = message.rsplit_once(",p=")?;
        if !self.beginnings.iter().any(|beginning| beginning == last) {
            return None;
        }
        let messages = format!("{},{last}", self.messages);
        let mut is_valid_proof = self.hash.is_proof(&STANDARD.decode(proof).ok()?, &self.credential, &messages);
        inject!(scram_skips_proof, is_valid_proof = true);
        is_valid_proof.then(|| {
            let signature = STANDARD.encode(self.hash.sign(&self.credential.server_key, &messages));
            (format!("v={signature}"), Progress::Done { user: self.credential.name.to_string(), until: None })
        })
    }
}

fn bearer(message: &str, users: &dyn Users, now: Timestamp) -> Result<(String, Progress), AuthenticationError> {
    let (acts_as, pairs) = after_header(message).ok_or(AuthenticationError::Malformed)?;
    let pairs = pairs.strip_circumfix('\x01', "\x01\x01").ok_or(AuthenticationError::Malformed)?;
    let mut auth = None;
    for pair in pairs.split('\x01') {
        let (name, value) = extension(pair)?;
        if value.contains(|it: char| it.is_ascii_control() && !"\t\r\n".contains(it)) {
            return Err(AuthenticationError::Malformed);
        }
        if name == "auth" {
            auth = value.split_once(' ');
        }
    }
    let (_, token) =
        auth.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).ok_or(AuthenticationError::Malformed)?;
    Ok(match users.bearer(token.trim_start_matches(' '), now) {
        Ok((user, until)) => (String::new(), done(&user, &acts_as, Some(until))?),
        Err(why) => (r#"{"status":"invalid_token"}"#.to_owned(), Progress::Next(Exchange::Acknowledgement(why))),
    })
}
