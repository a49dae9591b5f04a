//! Reports an instance that does not connect soon after its start.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use program_host::Time;

use crate::process::Process;

/// The user is told if no program has connected this long after its start.
const SILENCE: Duration = Duration::from_secs(5);

pub(crate) struct SilenceWatch {
    pub host: String,
    pub has_just_started: bool,
    due: Time,
    last_lines: Sender<Vec<String>>,
}

impl SilenceWatch {
    pub fn new(host: String) -> (Self, Receiver<Vec<String>>) {
        let (last_lines, receiver) = channel();
        (Self { host, has_just_started: false, due: Time::NEVER, last_lines }, receiver)
    }

    /// Whether the time for the first connection is over.
    pub fn is_due(&mut self, now: Time) -> bool {
        // The clock has its origin only after the first start.
        if std::mem::take(&mut self.has_just_started) {
            self.due = now + SILENCE;
        }
        self.due <= now
    }

    /// Sends the last output lines of the instance's first process.
    pub fn report(self, processes: &[Process]) {
        if let Some(process) = processes.iter().find(|process| process.id.host == self.host && process.id.start == 1) {
            drop(self.last_lines.send(process.last_lines()));
        }
    }
}
