//! The client's side of each mechanism.

use std::fmt::Write as _;
use std::sync::{Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::mechanism::Mechanism;
use super::scram::{Hash, ITERATIONS};
use crate::properties::Secret;

/// A user and its password, or a token.
pub struct Login {
    mechanism: Mechanism,
    user: String,
    secret: Secret,
    extensions: String,
    salted: Mutex<Option<Salted>>,
}

/// The salted password, which would cost each connection milliseconds.
struct Salted {
    /// The salt and the iterations.
    with: (Vec<u8>, i32),
    password: Vec<u8>,
}

impl Login {
    pub fn new(mechanism: Mechanism, user: &str, secret: Secret) -> Self {
        Self { mechanism, user: user.to_owned(), secret, extensions: String::new(), salted: Mutex::default() }
    }

    /// Adds an extension of OAUTHBEARER (KIP-342).
    pub fn extend(&mut self, name: &str, value: &str) {
        write!(self.extensions, "{name}={value}\x01").expect("a string takes any text");
    }

    pub const fn mechanism(&self) -> Mechanism {
        self.mechanism
    }

    /// Begins an exchange with its first message.
    pub fn begin(&self, nonce: u128) -> (Attempt<'_>, String) {
        let secret = self.secret.expose();
        let (state, first) = match self.mechanism {
            Mechanism::Plain => (State::Last(String::new()), format!("\0{}\0{secret}", self.user)),
            Mechanism::Bearer => (State::Token, format!("n,,\x01auth=Bearer {secret}\x01{}\x01", self.extensions)),
            Mechanism::Scram(hash) => {
                let nonce = format!("r={nonce:032x}");
                let bare = format!("n={},{nonce}", self.user.replace('=', "=3D").replace(',', "=2C"));
                let first = format!("n,,{bare}");
                (State::Challenge { hash, nonce, bare }, first)
            }
        };
        (Attempt { login: self, state }, first)
    }

    /// The last message of SCRAM, and the reply that it must get.
    fn prove(&self, hash: Hash, nonce: &str, bare: &str, challenge: &str) -> Option<(String, String)> {
        let mut fields = challenge.split(',');
        let nonce = fields.next().filter(|both| both.starts_with(nonce))?;
        let salt = STANDARD.decode(fields.next()?.strip_prefix("s=")?).ok()?;
        let with = (salt, fields.next()?.strip_prefix("i=")?.parse().ok().filter(|it| ITERATIONS.contains(it))?);
        let mut kept = self.salted.lock().unwrap_or_else(PoisonError::into_inner);
        kept.take_if(|salted| salted.with != with);
        let salted =
            kept.get_or_insert_with(|| Salted { password: hash.salted(self.secret.expose(), &with.0, with.1), with });
        let (proof, signature) = hash.proof(&salted.password, &format!("{bare},{challenge},c=biws,{nonce}"));
        Some((format!("c=biws,{nonce},p={}", STANDARD.encode(proof)), format!("v={}", STANDARD.encode(signature))))
    }
}

/// One exchange.
pub struct Attempt<'a> {
    login: &'a Login,
    state: State,
}

/// Which reply comes next.
enum State {
    Challenge { hash: Hash, nonce: String, bare: String },
    Token,
    Last(String),
    None,
}

/// Why a client gives up a login after the broker's reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ReplyError {
    #[error("the broker's challenge is not valid")]
    InvalidChallenge,
    #[error("the broker has not proved that it knows the password")]
    WrongSignature,
    #[error("the token was refused")]
    TokenRefused,
}

impl Attempt<'_> {
    /// The next message. `None` if the login is complete.
    pub fn take(&mut self, reply: &[u8]) -> Result<Option<String>, ReplyError> {
        let reply = String::from_utf8_lossy(reply);
        match std::mem::replace(&mut self.state, State::None) {
            State::Challenge { hash, nonce, bare } => {
                let (last, signature) =
                    self.login.prove(hash, &nonce, &bare, &reply).ok_or(ReplyError::InvalidChallenge)?;
                self.state = State::Last(signature);
                Ok(Some(last))
            }
            State::Token => Ok((!reply.is_empty()).then(|| "\x01".to_owned())),
            State::Last(expected) if reply.split(',').next() == Some(&expected) => Ok(None),
            State::Last(_) => Err(ReplyError::WrongSignature),
            State::None => Err(ReplyError::TokenRefused),
        }
    }
}
