//! The credentials for a cluster that others run.

use std::path::Path;

use runtime::Env;
use runtime::credentials::Peer;
use server::ClientFileError;

/// All clients on this `Env` get the TLS and SASL of the file.
pub fn log_in(env: &Env, command_config: Option<&Path>) -> Result<(), ClientFileError> {
    if let Some(file) = command_config
        && let Some(credentials) = server::client_credentials(file)?
    {
        env.set_credentials(Peer::Broker, credentials);
    }
    Ok(())
}
