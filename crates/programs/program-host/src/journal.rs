//! The journal of a run: all that came from outside, so that the run can be repeated without its programs.
//!
//! An input comes before the world's next event, so its time alone places it. After [`MAGIC`] each entry has its length
//! and its CRC-32C, both in four bytes, and then its bytes as `postcard` makes them.

use std::io::{self, Read, Write};
use std::time::Duration;

use collections::SortedSet;
use serde::{Deserialize, Serialize};
use world::Time;

use crate::interface::{Exit, Input, Output, Outside};

const MAGIC: &[u8] = b"wavetank journal 1\n";
/// What was written is flushed after this time.
const FLUSH_EVERY: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
enum Entry {
    /// Names the run. It comes first.
    Head(String),
    Date(i64),
    Input(u64, Input),
    /// The last time to which the world has followed the clock.
    End(u64),
}

/// An [`Outside`] that writes down what another one says.
pub struct Recording<'a, W> {
    outside: &'a mut dyn Outside,
    /// After an error the run goes on without it.
    file: io::Result<W>,
    flushed: Time,
    reached: Time,
}

impl<'a, W: Write> Recording<'a, W> {
    /// `run` names the run.
    pub fn new(outside: &'a mut dyn Outside, mut file: W, run: &str) -> Self {
        let file = file.write_all(MAGIC).map(|()| file);
        let mut recording = Self { outside, file, flushed: Time(0), reached: Time(0) };
        recording.write(&Entry::Head(run.to_owned()));
        recording
    }

    /// Completes the journal. The error is the first one since its beginning.
    pub fn finish(mut self) -> io::Result<()> {
        self.write(&Entry::End(self.reached.0));
        self.file?.flush()
    }

    fn write(&mut self, entry: &Entry) {
        let bytes = postcard::to_vec(entry).expect("plain data");
        let head = [bytes.len() as u32, crc32c::crc32c(&bytes)].map(u32::to_le_bytes);
        self.with_file(|file| file.write_all(head.as_flattened()).and_then(|()| file.write_all(&bytes)));
    }

    fn with_file(&mut self, work: impl FnOnce(&mut W) -> io::Result<()>) {
        if let Ok(Err(error)) = self.file.as_mut().map(work) {
            self.file = Err(error);
        }
    }
}

impl<W: Write> Outside for Recording<'_, W> {
    fn date_ms(&mut self) -> i64 {
        let date_ms = self.outside.date_ms();
        self.write(&Entry::Date(date_ms));
        date_ms
    }

    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)> {
        if now >= self.flushed + FLUSH_EVERY {
            self.flushed = now;
            self.with_file(W::flush);
        }
        let arrival = self.outside.wait(now, next);
        match &arrival {
            Some((at, input)) => self.write(&Entry::Input(at.0, input.clone())),
            None => self.reached = next.unwrap_or(now),
        }
        arrival
    }

    fn put(&mut self, output: Output) {
        self.outside.put(output);
    }
}

/// Why a journal cannot be used, as a sentence about "it".
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    #[error("the file is not a journal, or another version of simctl wrote it")]
    UnknownFormat,
    #[error("the file's header is corrupt")]
    NoHead,
    #[error("the file cannot be read: {0}")]
    Unreadable(io::Error),
    #[error("the file ends early, after {bytes} bytes: it was truncated, or the run did not finish")]
    EndsEarly { bytes: u64 },
    #[error("the file is corrupt at byte {at}")]
    Damaged { at: u64 },
}

/// Reads the entries of a journal.
struct Entries<R> {
    file: R,
    /// The number of bytes that were read.
    at: u64,
}

impl<R: Read> Entries<R> {
    /// Also returns the name of the run.
    fn open(file: R) -> Result<(Self, String), JournalError> {
        let mut entries = Self { file, at: 0 };
        if entries.take(MAGIC.len())? != MAGIC {
            return Err(JournalError::UnknownFormat);
        }
        match entries.entry()? {
            Entry::Head(run) => Ok((entries, run)),
            _ => Err(JournalError::NoHead),
        }
    }

    fn take(&mut self, length: usize) -> Result<Vec<u8>, JournalError> {
        let mut bytes = Vec::new();
        let read = (&mut self.file).take(length as u64).read_to_end(&mut bytes);
        self.at += read.map_err(JournalError::Unreadable)? as u64;
        if bytes.len() < length {
            return Err(JournalError::EndsEarly { bytes: self.at });
        }
        Ok(bytes)
    }

    fn number(&mut self) -> Result<u32, JournalError> {
        Ok(u32::from_le_bytes(self.take(4)?.try_into().expect("four bytes")))
    }

    fn entry(&mut self) -> Result<Entry, JournalError> {
        /// No input is nearly as long.
        const LENGTH_MAX: u32 = 16 << 20;
        let at = self.at;
        let length = self.number()?;
        let checksum = self.number()?;
        if length > LENGTH_MAX {
            return Err(JournalError::Damaged { at });
        }
        let bytes = self.take(length as usize)?;
        if crc32c::crc32c(&bytes) != checksum {
            return Err(JournalError::Damaged { at });
        }
        postcard::from_bytes(&bytes).map_err(|_| JournalError::Damaged { at })
    }
}

/// Reads a whole journal, and returns the name of its run.
pub fn check_journal(file: impl Read) -> Result<String, JournalError> {
    let (mut entries, run) = Entries::open(file)?;
    while !matches!(entries.entry()?, Entry::End(_)) {}
    Ok(run)
}

/// An [`Outside`] that says what a journal has, and lets no time pass.
pub struct Replay<R> {
    entries: Entries<R>,
    next: Entry,
    /// The processes that were started and have not ended.
    running: SortedSet<(String, u32)>,
    is_interrupted: bool,
}

impl<R: Read> Replay<R> {
    /// A journal that [`check_journal`] would refuse ends its run where it is damaged.
    pub fn new(file: R) -> Result<Self, JournalError> {
        let (mut entries, _) = Entries::open(file)?;
        Ok(Self { next: entries.entry()?, entries, running: SortedSet::new(), is_interrupted: false })
    }

    fn advance(&mut self) -> Entry {
        std::mem::replace(&mut self.next, self.entries.entry().unwrap_or(Entry::End(0)))
    }

    /// Ends a run that takes another course than the journal's, as one of another build may.
    fn give_up(&mut self) -> Option<Input> {
        if !std::mem::replace(&mut self.is_interrupted, true) {
            return Some(Input::Interrupted { why: "the replay diverged from the recorded journal".to_owned() });
        }
        let (host, start) = self.running.first()?.clone();
        Some(Input::Exited { host, start, exit: Exit::Code(0), last_lines: String::new() })
    }
}

impl<R: Read> Outside for Replay<R> {
    fn date_ms(&mut self) -> i64 {
        let Entry::Date(date_ms) = self.next else { return 0 };
        self.advance();
        date_ms
    }

    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)> {
        let is_sooner = |at: u64| next.is_none_or(|next| at.max(now.0) < next.0);
        let (at, input) = match self.next {
            Entry::Input(at, _) | Entry::End(at) if !is_sooner(at) => return None,
            Entry::Input(..) => match self.advance() {
                Entry::Input(at, input) => (now.max(Time(at)), input),
                _ => unreachable!("it is an input"),
            },
            _ if is_sooner(0) => (now, self.give_up()?),
            _ => return None,
        };
        if let Input::Exited { host, start, .. } = &input {
            self.running.remove(&(host.clone(), *start));
        }
        Some((at, input))
    }

    fn put(&mut self, output: Output) {
        if let Output::Start { host, start } = output {
            self.running.insert((host, start));
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::Bytes;

    use super::*;

    /// Has an input at each of these times.
    struct Script(Vec<u64>);

    impl Outside for Script {
        fn date_ms(&mut self) -> i64 {
            77
        }

        fn wait(&mut self, _: Time, next: Option<Time>) -> Option<(Time, Input)> {
            let at = self.0.pop_if(|at| Some(Time(*at)) < next)?;
            Some((Time(at), Input::Bytes { connection: at, bytes: Bytes::from(vec![at as u8; self.0.len()]) }))
        }

        fn put(&mut self, _: Output) {}
    }

    #[derive(PartialEq, Debug)]
    struct Arrival {
        events_before: usize,
        at: Time,
        input: Input,
    }

    /// The date, and the inputs.
    type Course = (i64, Vec<Arrival>);

    /// What a world with events at these times gets.
    fn course(outside: &mut dyn Outside, events: &[u64]) -> Course {
        let date_ms = outside.date_ms();
        let mut now = Time(0);
        let mut inputs = Vec::new();
        outside.put(Output::Start { host: "app-1".to_owned(), start: 1 });
        for (before, event) in events.iter().enumerate() {
            while let Some((at, input)) = outside.wait(now, Some(Time(*event))) {
                assert!(now <= at && at.0 < *event);
                now = at;
                inputs.push(Arrival { events_before: before, at, input });
            }
            now = Time(*event);
        }
        (date_ms, inputs)
    }

    const EVENTS: &[u64] = &[10, 10, 20, 30];

    fn journal() -> (Vec<u8>, Course) {
        let mut file = Vec::new();
        let mut script = Script(vec![29, 10, 10, 9, 0]);
        let mut recording = Recording::new(&mut script, &mut file, "run");
        let seen = course(&mut recording, EVENTS);
        recording.finish().unwrap();
        (file, seen)
    }

    #[test]
    fn a_replay_puts_each_input_between_the_same_events() {
        let (file, seen) = journal();
        assert_eq!(seen.1.iter().map(|it| it.events_before).collect::<Vec<_>>(), [0, 0, 2, 2, 3]);
        assert_eq!(check_journal(&file[..]).unwrap(), "run");
        assert_eq!(course(&mut Replay::new(&file[..]).unwrap(), EVENTS), seen);
    }

    #[test]
    fn a_run_that_outlasts_its_journal_is_interrupted_and_its_processes_end() {
        let (file, seen) = journal();
        let (_, inputs) = course(&mut Replay::new(&file[..]).unwrap(), &[EVENTS, &[31]].concat());
        let [first, second] = &inputs[seen.1.len()..] else { panic!("two more inputs: {inputs:?}") };
        assert!(matches!(first, Arrival { events_before: 4, input: Input::Interrupted { .. }, .. }));
        assert!(matches!(second, Arrival { events_before: 4, input: Input::Exited { .. }, .. }));
    }

    #[test]
    fn every_cut_and_every_flipped_bit_is_found() {
        let (file, _) = journal();
        for at in 0..file.len() {
            assert!(matches!(check_journal(&file[..at]), Err(JournalError::EndsEarly { .. })));
            for bit in 0..8 {
                let mut damaged = file.clone();
                damaged[at] ^= 1 << bit;
                assert!(check_journal(&damaged[..]).is_err(), "byte {at}, bit {bit}");
            }
        }
    }

    #[test]
    fn random_entries_with_right_checksums_keep_the_order_of_time() {
        let mut accepted = 0;
        for seed in 0..5_000_u32 {
            let mut script = Script(Vec::new());
            let mut file = Recording::new(&mut script, Vec::new(), "run").file.unwrap();
            let draw = |place: u32| crc32c::crc32c(&[seed, place].map(u32::to_le_bytes).concat()) / 7;
            let bytes: Vec<u8> =
                (0..draw(99) % 12).map(|place| (draw(place) % [4, 256, 9][place as usize % 3]) as u8).collect();
            file.extend([bytes.len() as u32, crc32c::crc32c(&bytes)].map(u32::to_le_bytes).as_flattened());
            file.extend(bytes);
            if let Ok(mut replay) = Replay::new(&file[..]) {
                accepted += 1;
                course(&mut replay, EVENTS);
            }
        }
        assert!(accepted > 100, "{accepted}");
    }

    #[test]
    fn a_full_disk_does_not_end_the_run_and_is_reported() {
        let mut room = [0; 40];
        let mut script = Script(vec![29, 10, 10, 9, 0]);
        let mut recording = Recording::new(&mut script, &mut room[..], "run");
        assert_eq!(course(&mut recording, EVENTS), journal().1);
        assert!(recording.finish().is_err());
    }
}
