//! One end of TLS from the properties `ssl.*`.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use runtime::{BoxFuture, Connection};
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier as _;
use rustls::sign::SingleCertAndKey;
use rustls::version::{TLS12, TLS13};
use rustls::{
    ClientConfig, ClientConnection, ServerConfig, ServerConnection, SupportedCipherSuite, SupportedProtocolVersion,
};
use security::{Mistake, Scope};
use transport::{Side, Tls};

use crate::causes::explained;
use crate::certificate::{hosts, parse, subject};
use crate::verify::Trust;
use crate::{store, stream};

const SUITES: &str = "ssl.cipher.suites";
const PROTOCOLS: &str = "ssl.enabled.protocols";

pub struct Endpoint {
    config: Config,
    chain: Vec<CertificateDer<'static>>,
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
        let identity = store::identity(scope)?;
        let chain = identity.as_ref().map(|it| it.cert.clone()).unwrap_or_default();
        let identity = identity.map(|it| Arc::new(SingleCertAndKey::from(it)));
        let no_suite = |_| {
            scope.mistake(
                SUITES,
                "none of them is supported for these versions of TLS",
                "name one of TLS 1.3, or one with ECDHE and GCM or CHACHA20",
            )
        };
        let mut kept = None;
        let mut trust = |certificates, is_strict| {
            let empty = || {
                scope.mistake(
                    "ssl.truststore.location",
                    "no authority is trusted",
                    "name a store with the certificate of the peers' authority",
                )
            };
            kept = Trust::new(certificates, &provider, is_strict).map(Arc::new);
            kept.clone().ok_or_else(empty)
        };
        let config = if side == Side::Client {
            let checks_host = !matches!(scope.given("ssl.endpoint.identification.algorithm"), Some("" | "none"));
            let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&versions)
                .map_err(no_suite)?;
            let builder = builder
                .dangerous()
                .with_custom_certificate_verifier(trust(store::trusted_or_common(scope)?, checks_host)?);
            let mut config = match identity {
                Some(identity) => builder.with_client_cert_resolver(identity),
                None => builder.with_no_client_auth(),
            };
            config.resumption = Resumption::disabled();
            config.max_fragment_size = Some(stream::FRAGMENT);
            Config::Client(Arc::new(config))
        } else {
            let missing = || {
                scope.mistake(
                    "ssl.keystore.location",
                    "a listener with TLS needs a key store",
                    "name one, or try `--secure`",
                )
            };
            let identity = identity.ok_or_else(missing)?;
            let trusted = store::trusted(scope)?.unwrap_or_default();
            let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&versions)
                .map_err(no_suite)?;
            let builder = match side {
                Side::Mutual { is_required } => builder.with_client_cert_verifier(trust(trusted, is_required)?),
                _ => builder.with_no_client_auth(),
            };
            let mut config = builder.with_cert_resolver(identity);
            config.session_storage = Arc::new(NoServerSessionStorage {});
            config.send_tls13_tickets = 0;
            config.max_fragment_size = Some(stream::FRAGMENT);
            Config::Server(Arc::new(config))
        };
        Ok(Self { config, chain, trust: kept })
    }

    pub fn accepted(&self) -> io::Result<ServerConnection> {
        let Config::Server(config) = &self.config else { unreachable!("a client's TLS at a listener") };
        ServerConnection::new(Arc::clone(config)).map_err(io::Error::other)
    }
}

#[expect(deprecated, reason = "ring has no post-quantum key exchange, but it is small and links statically")]
pub fn cryptography() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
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
        let Config::Client(config) = &self.config else { unreachable!("a listener's TLS at a client") };
        let host = ServerName::try_from(host.to_owned()).map_err(io::Error::other);
        let session = host.and_then(|host| ClientConnection::new(Arc::clone(config), host).map_err(io::Error::other));
        Box::pin(async move { Ok(stream::handshake(session?.into(), connection).await?.0) })
    }

    fn names(&self) -> (String, BTreeSet<String>) {
        let leaf = self.chain.first().and_then(|der| parse(der).ok());
        leaf.map(|it| (subject(&it), hosts(&it))).unwrap_or_default()
    }

    fn chain(&self) -> Vec<&[u8]> {
        self.chain.iter().map(|der| &**der).collect()
    }

    fn trusts(&self, chain: &[&[u8]]) -> io::Result<()> {
        let chain: Vec<_> = chain.iter().copied().map(CertificateDer::from).collect();
        let Some((trust, (leaf, rest))) = self.trust.as_ref().zip(chain.split_first()) else { return Ok(()) };
        let judged = match self.config {
            Config::Client(_) => trust.judge_server(leaf, rest, UnixTime::now()),
            Config::Server(_) => trust.verify_client_cert(leaf, rest, UnixTime::now()).map(drop),
        };
        judged.map_err(|error| explained(&error))
    }
}
