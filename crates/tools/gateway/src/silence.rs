//! Reports an instance that does not connect soon after its start.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use program_host::Time;

use crate::Gateway;

/// The user is told if no program has connected this long after its start.
const SILENCE: Duration = Duration::from_secs(5);

pub(crate) struct SilenceWatch {
    pub host: String,
    pub has_just_started: bool,
    due: Time,
    last_lines: Sender<Vec<String>>,
}

impl Gateway {
    /// The receiver gets the last output lines of this instance if nothing connects soon after its first start.
    pub fn watch_silence(&mut self, host: String) -> Receiver<Vec<String>> {
        let (last_lines, receiver) = channel();
        self.silence = Some(SilenceWatch { host, has_just_started: false, due: Time::NEVER, last_lines });
        receiver
    }

    pub(crate) fn report_silence(&mut self) {
        // The clock has its origin only after the first start.
        if let Some(watch) = &mut self.silence
            && std::mem::take(&mut watch.has_just_started)
        {
            watch.due = self.last_poll + SILENCE;
        }
        if let Some(watch) = self.silence.take_if(|watch| watch.due <= self.last_poll)
            && self.last_connection == 0
            && let Some(process) =
                self.processes.iter().find(|process| process.id.host == watch.host && process.id.start == 1)
        {
            drop(watch.last_lines.send(process.last_lines()));
        }
    }
}
