//! Why a listener ends a login.

use crate::jwt::InvalidToken;

/// It quotes nothing that the client has sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AuthenticationError {
    /// Also for an unknown user.
    #[error("Invalid username or password")]
    WrongPassword,
    #[error("the message does not have the form of its mechanism")]
    Malformed,
    #[error("the authorization id is not the user")]
    OtherAuthorizationId,
    #[error("an extension needs a name of letters and a value in ASCII")]
    MalformedExtension,
    #[error("the user's name must be ASCII, with `=2C` for a comma and `=3D` for `=`")]
    MalformedName,
    #[error("there are no delegation tokens here")]
    DelegationToken,
    #[error("its SASL session expired without re-authentication")]
    SessionEnded,
    #[error("it sent a request before authenticating: its security.protocol needs SASL")]
    RequestBeforeLogin,
    #[error("its SaslHandshake cannot be read")]
    UnreadableHandshake,
    #[error("its mechanism is not in sasl.enabled.mechanisms")]
    UnsupportedMechanism,
    #[error("its SaslAuthenticate cannot be read")]
    UnreadableAuthenticate,
    #[error("a connection cannot change its mechanism")]
    ChangedMechanism,
    #[error("a connection cannot change its user")]
    ChangedUser,
    #[error("its request cannot be read")]
    UnreadableRequest,
    #[error("it sent a request during SASL authentication")]
    RequestDuringLogin,
    #[error(transparent)]
    Token(InvalidToken),
}
