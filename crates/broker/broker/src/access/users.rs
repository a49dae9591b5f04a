//! Looks up the SASL users of a listener: PLAIN passwords in its configuration, SCRAM credentials in the cluster
//! metadata, and OAUTHBEARER tokens by the keys of their issuer.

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

/// The minimum time between two downloads of a token issuer's keys.
const KEY_REFRESH_INTERVAL: Duration = Duration::from_secs(10);

struct ListenerUsers {
    settings: Arc<ListenerSecurity>,
    image: ImageCell,
    nonces: Mutex<ChaCha8Rng>,
}

/// Builds the authentication settings of a listener. With OAUTHBEARER, this also starts a task that refreshes the keys
/// of the token issuer.
pub fn authentication(
    env: &Env,
    listener: &str,
    settings: &Arc<ListenerSecurity>,
    image: &ImageCell,
) -> Authentication {
    let mut authentication = settings.authentication.clone();
    if !settings.offers.is_empty() {
        let nonces = Mutex::new(env.rng(&format!("nonces of {listener}")));
        let users = ListenerUsers { settings: Arc::clone(settings), image: image.clone(), nonces };
        authentication.sasl = Some((settings.offers[..].into(), Arc::new(users)));
    }

    if let Some(bearer) = &settings.bearer {
        env.spawn_detached("issuer-keys", refresh_keys(env.clone(), Arc::clone(bearer)));
    }
    authentication
}

async fn refresh_keys(env: Env, bearer: Arc<Bearer>) {
    let mut last_refresh = env.mono();
    loop {
        env.sleep(KEY_REFRESH_INTERVAL).await;
        if bearer.is_stale(env.mono().since(last_refresh)) {
            let bearer = Arc::clone(&bearer);
            match env.in_background(async move { bearer.read_keys() }).await {
                Ok(()) => last_refresh = env.mono(),
                Err(why) => tracing::warn!("cannot refresh the token issuer's keys; keeping the previous ones: {why}"),
            }
        }
    }
}

impl Users for ListenerUsers {
    fn has_password(&self, user: &str, password: &str) -> bool {
        // The comparison also runs for an unknown user, so that the response time does not reveal which users exist.
        let expected = self.settings.passwords.get(user);
        expected.unwrap_or(&Secret::new("")).is(password) && expected.is_some()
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
