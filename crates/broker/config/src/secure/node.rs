//! Everything that makes a node secure.

use std::io;
use std::sync::Arc;

use collections::{SortedMap, SortedSet, StableSort};
use metadata::Configs;
use rand::RngExt as _;
use runtime::Env;
use runtime::credentials::{Credentials, Peer};
use runtime::tls::{Encryption, Tls};
use security::sasl::Mechanism;
use security::sasl::scram::{Credential, first_users};
use security::{Mistake, Properties, Scope};
use transport::{Platform, Side};

use super::classes::refuse_classes;
use super::client;
use super::listener::ListenerSecurity;
use super::names::{AUTHORIZER, FIRST_USERS, acts_on, is_of_stores, without_prefix};
use super::protocol::Protocol;
use crate::{Config, ConfigError};

/// New TLS for the place where it will be used.
type Reloaded<'a> = (&'a Encryption, Arc<dyn Tls>);

#[derive(Clone, Debug)]
pub struct Authorizer {
    pub super_users: SortedSet<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_unlisted: bool,
}

pub struct NodeSecurity {
    /// Those that are not plain.
    pub listeners: SortedMap<String, Arc<ListenerSecurity>>,
    pub authorizer: Option<Authorizer>,
    credentials: Vec<PeerCredentials>,
    properties: Properties,
    platform: Arc<dyn Platform>,
}

/// What a node shows to one kind of peer.
struct PeerCredentials {
    peer: Peer,
    /// The name of the listener that it connects to.
    listener: String,
    credentials: Arc<Credentials>,
}

/// The node's TLS at one end of a listener's connections.
struct End<'a> {
    listener: &'a str,
    side: Side,
    encryption: &'a Encryption,
}

impl NodeSecurity {
    /// Reads the stores too. `properties` are all of the node's, with their secrets.
    pub fn read(config: &Config, properties: Properties, platform: Arc<dyn Platform>) -> Result<Self, Vec<Mistake>> {
        let mut node =
            Self { listeners: SortedMap::new(), authorizer: None, credentials: Vec::new(), properties, platform };
        let mut outcomes: Vec<_> = config.listeners.iter().map(|it| node.add_listener(config, &it.name)).collect();
        outcomes.push(node.add_credentials(config, Peer::Controller, &config.controller_listener_name));
        outcomes.push(node.add_credentials(config, Peer::Broker, &config.broker_listener_name));
        outcomes.push(authorizer(&node.properties.common()).map(|it| node.authorizer = it));
        outcomes.push(node.check_first_users(config));
        // A broker connects to its own listeners too.
        if config.is_broker {
            for listener in node.encrypted() {
                let ends = node.ends().filter(|end| end.listener == listener);
                let ends: Vec<_> = ends.map(|end| (end.encryption, end.encryption.current())).collect();
                outcomes.push(trusts_itself(&node.properties.of_listener(listener), &ends));
            }
        }
        let mut mistakes: Vec<_> = outcomes.into_iter().filter_map(Result::err).collect();
        mistakes.stable_sort_by(|a, b| a.property.cmp(&b.property));
        mistakes.dedup();
        if mistakes.is_empty() { Ok(node) } else { Err(mistakes) }
    }

    /// What does not keep the node from starting, but is probably not meant.
    pub fn warnings(&self) -> Vec<Mistake> {
        let mut warnings = Vec::new();
        for warning in self.listeners.values().flat_map(|listener| &listener.warnings) {
            if !warnings.contains(warning) {
                warnings.push(warning.clone());
            }
        }
        warnings
    }

    fn add_listener(&mut self, config: &Config, name: &str) -> Result<(), Mistake> {
        let protocol = Protocol::of(config, name).unwrap_or_default();
        if protocol != Protocol::Plaintext {
            let listener = ListenerSecurity::read(&self.properties.of_listener(name), name, protocol, &self.platform)?;
            self.listeners.insert(name.to_owned(), Arc::new(listener));
        }
        Ok(())
    }

    fn add_credentials(&mut self, config: &Config, peer: Peer, listener: &str) -> Result<(), Mistake> {
        let scope = self.properties.of_listener(listener);
        let protocol = Protocol::of(config, listener).unwrap_or_default();
        let property = if peer == Peer::Broker {
            "sasl.mechanism.inter.broker.protocol"
        } else {
            "sasl.mechanism.controller.protocol"
        };
        if protocol.has_sasl()
            && let Some(own) = self.listeners.get(listener)
            && let Some(mechanism) = scope.text(property).and_then(Mechanism::named)
        {
            if own.offers.iter().all(|(offered, _)| *offered != mechanism) {
                return Err(scope.mistake(
                    property,
                    format!("the listener {listener} lacks it"),
                    "add it to sasl.enabled.mechanisms",
                ));
            }
            if peer == Peer::Controller && matches!(mechanism, Mechanism::Scram(_)) && config.voters.len() != 1 {
                let cause = "controllers know the users of SCRAM only after they have elected a leader";
                return Err(scope.mistake(property, cause, "use PLAIN, OAUTHBEARER or certificates between them"));
            }
        }
        if let Some(credentials) = client::read(&scope, protocol, property, Some(listener), &self.platform)? {
            self.credentials.push(PeerCredentials { peer, listener: listener.to_owned(), credentials });
        }
        Ok(())
    }

    fn check_first_users(&self, config: &Config) -> Result<(), Mistake> {
        let scope = self.properties.common();
        let Some(text) = scope.text(FIRST_USERS) else { return Ok(()) };
        if !config.version_of_new().has_scram() {
            return Err(scope.mistake(
                FIRST_USERS,
                "SCRAM needs metadata.version 3.5-IV2 or later",
                "raise wavetank.metadata.version",
            ));
        }
        first_users(text, Vec::new).map(drop).map_err(|why| {
            scope.mistake(FIRST_USERS, why.to_string(), "write each as for `kafka-storage format --add-scram`")
        })
    }

    /// The users with which a new cluster begins.
    pub fn first_users(&self, env: &Env) -> Vec<Credential> {
        let Some(text) = self.properties.common().text(FIRST_USERS) else { return Vec::new() };
        let mut rng = env.rng("salts");
        first_users(text, || rng.random::<[u8; 24]>().into()).expect("checked when it was read")
    }

    /// Gives the process what it shows to other nodes.
    pub fn install(&self, env: &Env) {
        for PeerCredentials { peer, credentials, .. } in &self.credentials {
            env.set_credentials(*peer, Arc::clone(credentials));
        }
    }

    /// The listeners that it serves or connects to by TLS.
    pub fn encrypted(&self) -> SortedSet<&str> {
        self.ends().map(|end| end.listener).collect()
    }

    fn ends(&self) -> impl Iterator<Item = End<'_>> {
        let accepting = self.listeners.iter().filter_map(|(listener, security)| {
            let (encryption, _) = security.authentication.tls.as_ref()?;
            Some(End { listener, side: security.side, encryption })
        });
        let connecting = self.credentials.iter().filter_map(|PeerCredentials { listener, credentials, .. }| {
            Some(End { listener, side: Side::Client, encryption: credentials.encryption()? })
        });
        accepting.chain(connecting)
    }

    /// Reads the stores of a listener again (KIP-226), with the values that were `set` for this node while it ran.
    pub fn reread(&self, listener: &str, set: &Configs) -> Result<Vec<Reloaded<'_>>, Mistake> {
        let mut properties = self.properties.clone();
        for (name, value) in set {
            if is_of_stores(name) && *name != without_prefix(name) {
                properties.set(name, value);
            }
        }
        let scope = properties.of_listener(listener);
        let mut ends = Vec::new();
        for End { side, encryption, .. } in self.ends().filter(|end| end.listener == listener) {
            let new = self.platform.tls(&scope, side)?;
            let before = encryption.current().names();
            let after = new.names();
            for (is_changed, what, unless) in [
                (before.subjects != after.subjects, "another subject", "ssl.allow.dn.changes"),
                (!before.hosts.is_subset(&after.hosts), "fewer host names", "ssl.allow.san.changes"),
            ] {
                if is_changed && !scope.flag(unless)? {
                    return Err(scope.mistake(
                        "ssl.keystore.location",
                        format!("the new certificate has {what}"),
                        format!("that needs {unless}"),
                    ));
                }
            }
            ends.push((encryption, new));
        }
        trusts_itself(&scope, &ends)?;
        Ok(ends)
    }
}

/// Where a node has both ends of a listener, each must trust their certificate, or it would lock itself out.
fn trusts_itself(scope: &Scope<'_>, ends: &[Reloaded<'_>]) -> Result<(), Mistake> {
    let [(_, server), (_, client)] = ends else { return Ok(()) };
    let trusted = trusts_a_key(&**client, &**server).and_then(|()| trusts_a_key(&**server, &**client));
    trusted
        .map_err(|why| scope.mistake("ssl.keystore.location", "nodes would refuse this certificate", why.to_string()))
}

/// Whether an end trusts any key of its peer. The error is that of the last.
fn trusts_a_key(end: &dyn Tls, peer: &dyn Tls) -> io::Result<()> {
    let mut outcome = Ok(());
    for chain in peer.chains() {
        outcome = end.trusts(&chain);
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

fn authorizer(scope: &Scope<'_>) -> Result<Option<Authorizer>, Mistake> {
    let property = "authorizer.class.name";
    let Some(class) = scope.text(property) else { return Ok(None) };
    if class != AUTHORIZER {
        return Err(scope.mistake(
            property,
            "it names a Java class, and Java classes do not run here",
            format!("{AUTHORIZER} is built in"),
        ));
    }
    refuse_classes(scope)?;
    let users = scope.text("super.users").unwrap_or_default().split(';').map(str::trim).filter(|it| !it.is_empty());
    if users.clone().any(|it| !it.contains(':') || it.replace(' ', "").contains(",User:")) {
        return Err(scope.mistake(
            "super.users",
            "it is not a list of principals",
            "separate them by semicolons: User:ann;User:bob",
        ));
    }
    Ok(Some(Authorizer {
        super_users: users.map(str::to_owned).collect(),
        allows_unlisted: scope.flag("allow.everyone.if.no.acl.found")?,
    }))
}

/// The configuration of a node whose properties may be those of security too. It leaves out their secrets.
pub fn config_of(properties: &[(&str, &str)]) -> Result<Config, Vec<ConfigError>> {
    // Only the reader of a file turns that protocol into the name of a listener.
    let is_secure = |name| acts_on(name) && !Config::acts_on(name) && name != "security.inter.broker.protocol";
    let (secure, others): (Vec<_>, Vec<_>) = properties.iter().copied().partition(|(name, _)| is_secure(name));
    let mut config = Config::from_properties(others)?;
    let is_open = |name| name != FIRST_USERS && !is_of_stores(name) && !without_prefix(name).starts_with("sasl.");
    let open = secure.into_iter().filter(|(name, _)| is_open(*name));
    config.given.extend(open.map(|(name, value)| (name.to_owned(), value.trim().to_owned())));
    Ok(config)
}
