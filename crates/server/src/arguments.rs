//! The command line.

use std::convert::Infallible;
use std::path::PathBuf;

use broker::config::secure;
use clap::{Args, Parser};
use problem::secret::{HIDDEN, hide_setting, is_secret};
use runtime::Address;
use security::Secret;

use crate::check;

/// The program that is running.
#[derive(Clone, Copy, Debug)]
pub struct Program {
    /// The command as the user types it: `wavetank-broker`, `simctl serve`.
    pub name: &'static str,
    pub version: &'static str,
    /// The words between the executable and [`Arguments`]: `serve`.
    pub words: &'static [&'static str],
}

/// `wavetank-broker`, `simctl serve`.
#[derive(Args, Clone, Debug)]
#[command(
    after_help = "Without arguments: one node, broker and controller in one, for clients at 127.0.0.1:9092, with its
data in ./data. Controllers talk on the port 10,000 above.

Examples of options for `wavetank-broker` or `simctl serve`:
  --listen 0.0.0.0:9092 --set advertised.listeners=PLAINTEXT://kafka.example.com:9092
  --brokers 3                            a cluster on this machine: ports 9092 to 9094, data/1 to data/3
  --config server.properties             Kafka's own file, or the same names in TOML (server.toml)
  --set log.segment.bytes=67108864       one property; wins over the file
  --log debug,transport=info --metrics 127.0.0.1:9404

A configuration file:
  node.id = 1                                     # TOML; in .properties without the quotes
  process.roles = [\"broker\", \"controller\"]
  listeners = [\"PLAINTEXT://127.0.0.1:9092\", \"CONTROLLER://127.0.0.1:19092\"]
  controller.quorum.voters = [\"1@127.0.0.1:19092\"]
  log.dirs = \"data\"

Signals: SIGTERM, SIGINT or SIGHUP (except under nohup) hands leadership over, closes the logs
and exits. Another signal, at least a second later, stops the node immediately.
Exit codes: 0 clean shutdown; 1 failed to start, failed later or was killed; 2 invalid usage."
)]
pub struct Arguments {
    /// Kafka's properties, in TOML (*.toml) or as .properties
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Set a Kafka property; overrides the file
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = setting)]
    pub sets: Vec<String>,
    /// Where clients connect [default: 127.0.0.1:9092]; the short form of `listeners`
    #[arg(long, value_name = "HOST:PORT", value_parser = host_and_port)]
    pub listen: Option<Address>,
    /// The data directory [default: data]; the short form of `log.dirs`
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Run a cluster of N processes on this machine
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=99))]
    pub brokers: Option<u16>,
    /// What is logged to standard error: off, error, warn, info, debug or trace; also per module: info,broker=debug
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    pub log: String,
    /// The log format
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "text")]
    pub log_format: LogFormat,
    /// Serve Prometheus metrics here, at /metrics; with --brokers, the nodes use consecutive ports
    #[arg(long, value_name = "HOST:PORT", value_parser = host_and_port)]
    pub metrics: Option<Address>,
    /// For `--brokers` itself: this is one of its processes, which ends when its standard input does
    #[arg(long, hide = true)]
    pub one_of_many: bool,
}

#[derive(Args, Clone, Debug)]
pub struct SecurityArguments {
    /// Enable TLS, SASL and ACLs with a generated test CA and user; prints the path of the client properties
    #[arg(long, conflicts_with = "config")]
    pub secure: bool,
    /// A user of a new cluster: 'SCRAM-SHA-256=[name=NAME,password=WORD]'
    #[arg(long, value_name = "USER", value_parser = |text: &str| Ok::<_, String>(Secret::new(text)))]
    pub add_scram: Vec<Secret>,
}

#[derive(clap::ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
pub enum LogFormat {
    /// Lines for people.
    Text,
    /// One JSON object for each line.
    Json,
}

/// Parses the command line of this process. The error quotes no secret.
pub fn parse_arguments<P: Parser>() -> Result<P, clap::Error> {
    P::try_parse().map_err(|error| {
        let mut follows_name = false;
        let hidden = std::env::args_os().map(|word| {
            let word = word.to_string_lossy();
            // The value may have become a word of its own: `--set ssl.key.password = x`.
            let is_value = follows_name && !word.starts_with("--");
            follows_name = is_value || word.split('=').take(2).any(|name| !name.contains('/') && is_secret(name));
            if is_value { HIDDEN.to_owned() } else { hide_setting(&word) }
        });
        P::try_parse_from(hidden).err().unwrap_or(error)
    })
}

/// A node keeps only the secrets that it uses. Each setting is one line.
fn setting(text: &str) -> Result<String, Infallible> {
    Ok(match text.split_once('=').map(|(name, _)| name.trim()) {
        Some(name) if check::is_used(name) => text.to_owned(),
        Some(name) if secure::acts_on(name) => text.replace(['\r', '\n'], " "),
        _ => hide_setting(text),
    })
}

/// The text is not an address with a port.
#[derive(Debug, thiserror::Error)]
#[error("the form is HOST:PORT, like 127.0.0.1:9092")]
pub struct NoAddress;

/// Parses the value of `--listen`.
pub fn host_and_port(text: &str) -> Result<Address, NoAddress> {
    Address::parse(text).filter(|address| address.port > 0).ok_or(NoAddress)
}
