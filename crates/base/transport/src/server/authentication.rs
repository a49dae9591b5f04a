//! What a listener demands of a connection before it takes its requests.

use std::sync::Arc;
use std::time::Duration;

use runtime::tls::Encryption;
use security::PrincipalRules;
use security::sasl::{Offer, Users};

/// The mechanisms of a listener, and where it finds the users of SCRAM.
type Sasl = (Arc<[Offer]>, Arc<dyn Users>);

#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Authentication {
    /// With `ssl.principal.mapping.rules`.
    pub tls: Option<(Encryption, PrincipalRules)>,
    pub sasl: Option<Sasl>,
    /// `sasl.server.max.receive.size`.
    pub frame_bytes_max: usize,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay: Duration,
    /// For the handshake and the login together.
    pub timeout: Duration,
}

/// What becomes of a connection that was accepted.
#[derive(Clone, Copy, Default, Debug)]
#[non_exhaustive]
pub struct Admission {
    /// For so long the listener goes on with no connection, this one included.
    pub pause: Duration,
    /// The connection is not served, and closed after this time.
    pub refusal: Option<Duration>,
}
