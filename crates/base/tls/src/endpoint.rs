//! One end of TLS from the properties `ssl.*`.

use std::io;
use std::sync::Arc;

use runtime::tls::{OwnNames, Tls};
use runtime::{BoxFuture, Connection};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, ClientConnection, ServerConfig, ServerConnection, SupportedCipherSuite, SupportedProtocolVersion,
};
use security::{Mistake, Scope};
use transport::Side;

use crate::causes::explained;
use crate::certificate::{hosts, parse, subject};
use crate::keys::Keys;
use crate::signatures::cryptography;
use crate::trust::{Purpose, Trust};
use crate::{store, stream};

const SUITES: &str = "ssl.cipher.suites";
const PROTOCOLS: &str = "ssl.enabled.protocols";

pub struct Endpoint {
    config: Config,
    keys: Arc<Keys>,
    /// `None` if it asks for no certificate.
    trust: Option<Arc<Trust>>,
}

/// Sessions are never resumed, so each connection is judged by the present stores and dates.
enum Config {
    Client(Arc<ClientConfig>),
    Server(Arc<ServerConfig>),
}

impl Endpoint {
    pub fn new(scope: &Scope<'_>, side: Side) -> Result<Self, Mistake> {
        let provider = provider(scope);
        let versions = versions(scope)?;
        let keys = Arc::new(store::keys(scope)?);
        let no_suite = |_| {
            scope.mistake(
                SUITES,
                "none of them is supported for these versions of TLS",
                "choose a TLS 1.3 cipher suite, or one with ECDHE and GCM or CHACHA20",
            )
        };
        let mut kept = None;
        let mut trust = |trusted: Option<Trust>| {
            let empty = || {
                scope.mistake(
                    "ssl.truststore.location",
                    "no CA is trusted",
                    "set a trust store that contains the certificate of the peers' CA",
                )
            };
            kept = trusted.map(Arc::new);
            kept.clone().ok_or_else(empty)
        };
        let config = if side == Side::Client {
            let checks_host = !matches!(scope.given("ssl.endpoint.identification.algorithm"), Some("" | "none"));
            let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&versions)
                .map_err(no_suite)?;
            let trusted = match store::trusted_by_client(scope)? {
                Some(certificates) => Trust::new(certificates, checks_host),
                None => Trust::of_public_roots(rustls_native_certs::load_native_certs().certs, checks_host),
            };
            let builder = builder.dangerous().with_custom_certificate_verifier(trust(trusted)?);
            let mut config = builder.with_client_cert_resolver(Arc::<Keys>::clone(&keys));
            config.resumption = Resumption::disabled();
            config.max_fragment_size = Some(stream::FRAGMENT);
            Config::Client(Arc::new(config))
        } else {
            if keys.0.is_empty() {
                let cause = "a listener with TLS needs a key store";
                return Err(scope.mistake("ssl.keystore.location", cause, "set a key store, or try `--secure`"));
            }
            let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&versions)
                .map_err(no_suite)?;
            let builder = match side {
                Side::Mutual { is_required } => {
                    let trusted = Trust::new(store::trusted_by_listener(scope)?, is_required);
                    builder.with_client_cert_verifier(trust(trusted)?)
                }
                _ => {
                    // As in Kafka, a store that cannot be read is an error even if it is not needed.
                    store::open_trust_store(scope)?;
                    builder.with_no_client_auth()
                }
            };
            let mut config = builder.with_cert_resolver(Arc::<Keys>::clone(&keys));
            config.session_storage = Arc::new(NoServerSessionStorage {});
            config.send_tls13_tickets = 0;
            config.max_fragment_size = Some(stream::FRAGMENT);
            Config::Server(Arc::new(config))
        };
        Ok(Self { config, keys, trust: kept })
    }

    pub fn accepted(&self) -> io::Result<ServerConnection> {
        let Config::Server(config) = &self.config else { unreachable!("a client's TLS at a listener") };
        ServerConnection::new(Arc::clone(config)).map_err(io::Error::other)
    }

    pub fn connecting(&self, host: &str) -> io::Result<ClientConnection> {
        let Config::Client(config) = &self.config else { unreachable!("a listener's TLS at a client") };
        let host = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        ClientConnection::new(Arc::clone(config), host).map_err(io::Error::other)
    }
}

fn provider(scope: &Scope<'_>) -> Arc<CryptoProvider> {
    let wanted = scope.list(SUITES);
    let name = |suite: &SupportedCipherSuite| suite.suite().as_str().unwrap_or_default().replace("TLS13_", "TLS_");
    let mut provider = cryptography();
    provider.cipher_suites.retain(|suite| wanted.is_empty() || wanted.contains(&&*name(suite)));
    Arc::new(provider)
}

fn versions(scope: &Scope<'_>) -> Result<Vec<&'static SupportedProtocolVersion>, Mistake> {
    let wanted = scope.list(PROTOCOLS);
    let all = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
    let versions: Vec<_> = all.filter(|(name, _)| wanted.is_empty() || wanted.contains(name)).map(|it| it.1).collect();
    if versions.is_empty() {
        Err(scope.mistake(PROTOCOLS, "none of them is supported", "name TLSv1.2 or TLSv1.3"))
    } else {
        Ok(versions)
    }
}

impl Tls for Endpoint {
    fn accept(&self, connection: Connection) -> BoxFuture<io::Result<(Connection, Option<String>)>> {
        let session = self.accepted();
        Box::pin(async move {
            let (connection, leaf) = stream::handshake(session?.into(), connection).await?;
            let subject = leaf.map(|der| parse(&der).map(|it| subject(&it))).transpose();
            Ok((connection, subject.map_err(|_| io::ErrorKind::InvalidData)?))
        })
    }

    fn connect(&self, connection: Connection, host: &str) -> BoxFuture<io::Result<Connection>> {
        let session = self.connecting(host);
        Box::pin(async move { Ok(stream::handshake(session?.into(), connection).await?.0) })
    }

    fn names(&self) -> OwnNames {
        let mut names = OwnNames::default();
        for leaf in self.keys.0.iter().filter_map(|key| parse(&key.cert[0]).ok()) {
            names.subjects.insert(subject(&leaf));
            names.hosts.extend(hosts(&leaf));
        }
        names
    }

    fn chains(&self) -> Vec<Vec<&[u8]>> {
        self.keys.0.iter().map(|key| key.cert.iter().map(|der| &**der).collect()).collect()
    }

    fn trusts(&self, chain: &[&[u8]]) -> io::Result<()> {
        let chain: Vec<_> = chain.iter().copied().map(CertificateDer::from).collect();
        let Some((trust, (leaf, rest))) = self.trust.as_ref().zip(chain.split_first()) else { return Ok(()) };
        let purpose = match self.config {
            Config::Client(_) => Purpose::Server,
            Config::Server(_) => Purpose::Client,
        };
        trust.judge(leaf, rest, purpose, UnixTime::now()).map_err(|error| explained(&error))
    }
}
