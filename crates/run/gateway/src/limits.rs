//! When a run with programs cannot go on: it needs too much memory, or a program cannot run beside another.

use computer::machine;
use program_host::{Exit, Input, Time};
use scenario::units::show_size;

/// The most connections of all instances together. A process may usually have 1,024 descriptors.
pub const CONNECTIONS_MAX: usize = 900;
/// A part of the message about a program that needs a port for itself.
pub const ADDRESS_IN_USE: &str = "needs a port that is in use";
/// The memory of this process is looked at after so many ns.
const MEASURE_EVERY: u64 = 50_000_000;
/// An input takes no more bytes of a journal, beside its own.
const ENTRY_BYTES: usize = 64;

pub struct Limits {
    bytes_max: u64,
    /// At least the size of the journal.
    received: u64,
    measured: Time,
}

impl Limits {
    pub const fn new(bytes_max: u64) -> Self {
        Self { bytes_max, received: 0, measured: Time(0) }
    }

    /// `Err` says why the run ends after these inputs.
    pub fn admit(&mut self, inputs: &[Input], now: Time) -> Result<(), String> {
        for input in inputs {
            let bytes = match input {
                Input::Bytes { bytes, .. } => bytes.len(),
                Input::Line { text, .. } => text.len(),
                Input::Exited { host, exit: Exit::Code(1..), last_lines, .. } if is_about_address(last_lines) => {
                    return Err(format!(
                        "{host} {ADDRESS_IN_USE}: run one at a time (--jobs 1), and give each instance its own port \
                         ({{instance}} in `env`)"
                    ));
                }
                _ => 0,
            };
            self.received += (ENTRY_BYTES + bytes) as u64;
        }
        let is_due = now.0 >= self.measured.0 + MEASURE_EVERY;
        if is_due {
            self.measured = now;
        }
        let what = match self.bytes_max {
            most if self.received > most => "the programs have sent and claimed",
            most if is_due && machine::resident_bytes() > most => "the run takes",
            _ => return Ok(()),
        };
        Err(format!("{what} more than {}: let it write less, or raise --memory", show_size(self.bytes_max)))
    }
}

/// Whether these lines have the words of C, Go, Java or Node for `EADDRINUSE`.
fn is_about_address(lines: &str) -> bool {
    let lines = lines.to_lowercase();
    ["already in use", "address in use", "eaddrinuse"].iter().any(|words| lines.contains(words))
}
