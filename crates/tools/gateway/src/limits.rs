//! When a run with programs cannot go on: it needs too much memory, a port fails, or a program cannot run beside
//! another.

use std::io;
use std::time::Duration;

use local_machine::machine;
use program_host::{Exit, Input, Time};
use scenario::units::show_size;

/// The most connections of all instances together. A process may usually have 1,024 descriptors.
pub(crate) const CONNECTIONS_MAX: usize = 900;
/// The memory of this process is looked at so often.
const MEASURE_EVERY: Duration = Duration::from_millis(50);
/// An input takes no more bytes of a journal, beside its own.
const ENTRY_BYTES: usize = 64;

/// Why a run with programs cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum GatewayError {
    #[error(
        "{host} needs a port that is in use: run one at a time (--jobs 1), and give each instance its own port \
         ({{instance}} in `env`)"
    )]
    AddressInUse { host: String },
    #[error("the programs' requests and reported effects exceed {}: write less data, or raise --memory", show_size(*most))]
    TooMuchInput { most: u64 },
    #[error("the run takes more than {} of memory: write less data, or raise --memory", show_size(*most))]
    TooMuchMemory { most: u64 },
    #[error(
        "{host} opens a connection beyond the limit of {CONNECTIONS_MAX} for all instances: does it close its clients?"
    )]
    TooManyConnections { host: String },
    #[error("failed to accept a connection of {host}: {error}")]
    Accept { host: String, error: io::Error },
    #[error("failed to begin TLS: {0}")]
    Tls(io::Error),
    #[error("failed to open a port: {0}")]
    OpenPort(io::Error),
    #[error("the port of {host} for {server} failed: {error}")]
    SetPort { host: String, server: String, error: io::Error },
    #[error("failed to serve the ports: {0}")]
    Poll(io::Error),
    #[error("failed to run the program in simulated time: {0}")]
    Trace(io::Error),
    #[error("simulated time cannot pass faster than real time")]
    RealPace,
}

pub struct Limits {
    bytes_max: u64,
    /// At least the size of the journal.
    received: u64,
    measured: Time,
}

impl Limits {
    pub const fn new(bytes_max: u64) -> Self {
        Self { bytes_max, received: 0, measured: Time::ZERO }
    }

    /// `Err` says why the run ends after these inputs.
    pub fn admit(&mut self, inputs: &[Input], now: Time) -> Result<(), GatewayError> {
        for input in inputs {
            let bytes = match input {
                Input::Bytes { bytes, .. } => bytes.len(),
                Input::Line { text, .. } | Input::Http { text, .. } => text.len(),
                Input::Exited { host, exit: Exit::Code(1..), last_lines, .. } if is_about_address(last_lines) => {
                    return Err(GatewayError::AddressInUse { host: host.clone() });
                }
                _ => 0,
            };
            self.received += (ENTRY_BYTES + bytes) as u64;
        }
        let is_due = now >= self.measured + MEASURE_EVERY;
        if is_due {
            self.measured = now;
        }
        let most = self.bytes_max;
        if self.received > most {
            return Err(GatewayError::TooMuchInput { most });
        }
        if is_due && machine::resident_bytes() > most {
            return Err(GatewayError::TooMuchMemory { most });
        }
        Ok(())
    }
}

/// Whether these lines have the words of C, Go, Java or Node for `EADDRINUSE`.
fn is_about_address(lines: &str) -> bool {
    let lines = lines.to_lowercase();
    ["already in use", "address in use", "eaddrinuse"].iter().any(|words| lines.contains(words))
}
