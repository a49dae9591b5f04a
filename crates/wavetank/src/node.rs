//! One node of a cluster.

use broker::{Config, Release};
use runtime::Env;

use crate::error::Error;

/// A running node: a broker, a controller, or both.
pub struct Broker(broker::Broker);

impl Broker {
    /// Starts a node with Kafka's properties. Without any it is a cluster by itself, at `127.0.0.1:9092`.
    ///
    /// Clients can reach it when it is [ready](Self::ready). That needs a majority of the controllers, so start them
    /// all before you wait.
    ///
    /// # Errors
    /// [`Error::Properties`], or [`Error::Broker`] if its log directory or a listener cannot be opened.
    pub async fn start(env: &Env, properties: &[(&str, &str)]) -> Result<Self, Error> {
        let config = Config::from_properties(properties.iter().copied()).map_err(|errors| {
            Error::Properties(errors.iter().map(|error| server::secret::hide(&error.to_string())).collect())
        })?;
        let started = broker::Broker::start(env.clone(), config, Release::current()).await;
        started.map(Self).map_err(|error| Error::Broker(error.into()))
    }

    /// Waits until the node serves clients.
    pub async fn ready(&self) {
        self.0.ready().await;
    }

    /// Waits until the node cannot go on, and returns the reason. Its process should then end.
    pub async fn failed(&mut self) -> String {
        self.0.failed().await
    }

    /// Hands over leadership, closes the logs, and marks the log directory as clean.
    ///
    /// # Errors
    /// [`Error::Broker`] if that failed. The next start then recovers the logs.
    pub async fn stop(self) -> Result<(), Error> {
        self.0.try_stop().await.map_err(|error| Error::Broker(error.into()))
    }
}
