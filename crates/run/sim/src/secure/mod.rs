//! Gives the processes of a world what `[security]` says: TLS, a user, and its login.
//!
//! TLS is modelled, because ring takes entropy that no seed controls, and encrypted frames would be hidden from faults
//! and checks. The real TLS of a user's program ends in the gateway.

mod tls;

use std::sync::Arc;

use cluster_checks::Policy;
use collections::SortedSet;
use load::access::logins;
use program_host::Bridge;
use runtime::credentials::{Credentials, Peer};
use runtime::tls::Encryption;
use runtime::{Env, lock};
use scenario::{Scenario, Security};
use security::sasl::Mechanism;
use transport::Platform;

use tls::{Expired, Model, ProcessTls};

pub struct Secure {
    security: Arc<Security>,
    expired: Expired,
    /// Programs outside the world get real certificates.
    pub bridge: Option<Bridge>,
}

impl Secure {
    pub fn of(scenario: &Scenario) -> Option<Self> {
        Some(Self { security: Arc::new(scenario.security.clone()?), expired: Expired::default(), bridge: None })
    }

    /// A process has started. A node replaces its credentials by those of its properties.
    pub(crate) fn equip(&self, host: &str, env: &Env) {
        let Self { security, expired, .. } = self;
        let tls = Model { env: env.clone(), security: Arc::clone(security), expired: Arc::clone(expired) };
        let user = security.user_on(host);
        let mechanism = security.sasl().map(|it| if user == Security::ADMIN { Mechanism::Plain } else { it });
        let encryption = security.protocol.has_tls().then(|| Encryption::new(Arc::new(tls)));
        let logins = mechanism.map(|it| logins(it, user, Security::PASSWORD));
        env.set_credentials(Peer::Broker, Credentials::new(encryption, logins));
    }

    pub fn set_expired(&self, hosts: SortedSet<String>) {
        if let Some(bridge) = &self.bridge {
            bridge.set_expired(hosts.clone());
        }
        *lock(&self.expired) = hosts;
    }
}

/// Where the node of this process gets its TLS.
pub fn platform(env: &Env) -> Arc<dyn Platform> {
    let credentials = env.credentials(Peer::Broker);
    match credentials.as_deref().and_then(Credentials::encryption) {
        Some(encryption) => Arc::new(ProcessTls(encryption.current())),
        None => Arc::new(()),
    }
}

/// What the checks hold the nodes to.
pub fn policy(scenario: &Scenario) -> Policy {
    let mut policy = Policy::default();
    if let Some(security) = scenario.security.clone() {
        let super_users = security.super_users(scenario).into_iter().map(Into::into);
        policy.super_users = security.has_authorizer().then(|| super_users.collect());
        policy.needs_login = security.protocol.has_sasl();
        policy.user_on = Some(Box::new(move |host| security.user_on(host).into()));
    }
    policy
}
