//! What a listener requires of a new connection before it serves the connection's requests.

use std::sync::Arc;
use std::time::Duration;

use runtime::tls::Encryption;
use security::PrincipalRules;
use security::sasl::{Offer, Users};

/// The SASL mechanisms that a listener offers, and the source of its SCRAM credentials.
type Sasl = (Arc<[Offer]>, Arc<dyn Users>);

/// The TLS and SASL settings of a listener.
#[derive(Clone, Default)]
pub struct Authentication {
    /// The TLS configuration, with the `ssl.principal.mapping.rules`.
    pub tls: Option<(Encryption, PrincipalRules)>,
    pub sasl: Option<Sasl>,
    /// `sasl.server.max.receive.size`.
    pub frame_bytes_max: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay: Duration,
    /// The time limit for the TLS handshake and the SASL authentication together.
    pub timeout: Duration,
}

/// A service's decision on a newly accepted connection.
#[derive(Clone, Copy, Default, Debug)]
pub struct Admission {
    /// The listener waits this long before it serves this connection or accepts another one.
    pub pause: Duration,
    /// If set, the connection is not served, and is closed after this time.
    pub refusal: Option<Duration>,
}
