//! The users of a listener: those of its settings, of the metadata, and of an issuer of tokens.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use config::secure::{Bearer, ListenerSecurity};
use protocol::Timestamp;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use runtime::{Env, lock};
use security::Secret;
use security::sasl::Users;
use security::sasl::scram::{Credential, Hash};
use transport::server::Authentication;

use crate::image::ImageCell;

/// The least time between two downloads of an issuer's keys.
const KEYS_PAUSE: Duration = Duration::from_secs(10);

struct OfListener {
    settings: Arc<ListenerSecurity>,
    image: ImageCell,
    nonces: Mutex<ChaCha8Rng>,
}

pub fn authentication(
    env: &Env,
    listener: &str,
    settings: &Arc<ListenerSecurity>,
    image: &ImageCell,
) -> Authentication {
    let mut demands = settings.authentication.clone();
    if !settings.offers.is_empty() {
        let nonces = Mutex::new(env.rng(&format!("nonces of {listener}")));
        let users = OfListener { settings: Arc::clone(settings), image: image.clone(), nonces };
        demands.sasl = Some((settings.offers[..].into(), Arc::new(users)));
    }
    if let Some(bearer) = &settings.bearer {
        env.spawn_detached("issuer-keys", refresh_keys(env.clone(), Arc::clone(bearer)));
    }
    demands
}

async fn refresh_keys(env: Env, bearer: Arc<Bearer>) {
    let mut read = env.mono();
    loop {
        env.sleep(KEYS_PAUSE).await;
        if bearer.is_stale(env.mono().since(read)) {
            let bearer = Arc::clone(&bearer);
            match env.in_background(async move { bearer.read_keys() }).await {
                Ok(()) => read = env.mono(),
                Err(why) => tracing::warn!("cannot refresh the token issuer's keys; keeping the previous ones: {why}"),
            }
        }
    }
}

impl Users for OfListener {
    fn has_password(&self, user: &str, password: &str) -> bool {
        // An unknown user takes as long as a known one.
        let known = self.settings.passwords.get(user);
        known.unwrap_or(&Secret::new("")).is(password) && known.is_some()
    }

    fn credential(&self, user: &str, hash: Hash) -> Option<Credential> {
        self.image.caught_up()?.access().users.get(user)?.iter().find(|it| it.mechanism == hash as i8).cloned()
    }

    fn bearer(&self, token: &str, now: Timestamp) -> Result<(String, Timestamp), security::jwt::InvalidToken> {
        self.settings.bearer.as_ref().expect("the listener offers OAUTHBEARER").validate(token, now)
    }

    fn nonce(&self) -> u128 {
        lock(&self.nonces).random()
    }
}
