//! The credentials for a cluster that others run.

use std::path::Path;

use runtime::Env;
use runtime::credentials::Peer;

/// All clients on this `Env` get the TLS and SASL of the file.
pub fn log_in(env: &Env, command_config: Option<&Path>) -> Result<(), String> {
    if let Some(credentials) =
        command_config.map(server::client_credentials).transpose().map_err(|error| error.to_string())?.flatten()
    {
        env.set_credentials(Peer::Broker, credentials);
    }
    Ok(())
}
