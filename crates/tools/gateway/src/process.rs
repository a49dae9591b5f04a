//! One process of an instance, under its supervisor or the tracer, and the lines that it prints.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, PipeWriter};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;
use std::process::Command;
use std::rc::Rc;

use program_host::{Exit, Input};
use scenario::Says;
use tracer::driver::{OutputPipe, Transfer};

use crate::debugger::{self, Prompt};
use crate::last_lines::LastLines;
use crate::log::Log;
use crate::supervisor::Supervisor;

/// The rest of a longer line is dropped.
const LINE_MAX: usize = 16 << 10;
/// A pipe holds no more than so many reads take.
const PIPE_READS: usize = 65;
/// A process that prints more after SIGTERM is logging in a loop. Simulating its grace period would take minutes.
const LAST_OUTPUT_MAX: usize = 1 << 20;

/// How the processes of an instance are started.
pub struct Launch {
    pub command: Vec<OsString>,
    /// Added to the environment of `simctl`. Values may have `{bootstrap}`, `{broker}` and `{instance}`.
    pub env: BTreeMap<String, String>,
    /// Its working folder, unless it is that of `simctl`.
    pub folder: Option<PathBuf>,
    pub says: Says,
    /// Whether every line of its standard output is a row to check.
    pub lists_rows: bool,
    /// A text in the environment that must not get from the output into a report.
    pub secret: String,
    pub log: Rc<RefCell<Log>>,
}

impl Launch {
    /// Gives a command the folder and the environment of an instance.
    fn configure(&self, command: &mut Command, host: &str, bootstrap: &str) {
        if let Some(folder) = &self.folder {
            command.current_dir(folder).env("PWD", folder);
        }
        command
            .env("KAFKA_BOOTSTRAP_SERVERS", bootstrap)
            .env("WAVETANK_INSTANCE", program_host::number(host))
            // A line that waits in a buffer claims nothing.
            .env("PYTHONUNBUFFERED", "1")
            .envs(self.env.iter().map(|(name, value)| (name, program_host::fill(value, host, bootstrap))));
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProcessId {
    pub host: String,
    /// It counts the processes of the instance, from 1.
    pub start: u32,
}

pub struct Process {
    pub id: ProcessId,
    says: Says,
    lists_rows: bool,
    secret: String,
    log: Rc<RefCell<Log>>,
    /// A traced process has none.
    pub(crate) supervisor: Option<Supervisor>,
    /// The standard input of a debugger.
    pub input: Option<PipeWriter>,
    /// Standard output and standard error, each until its end.
    streams: [Option<OutputPipe>; 2],
    last_lines: LastLines,
    /// How many bytes it has printed since SIGTERM. `None` before that signal, and on the wall clock.
    pub last_output: Option<usize>,
    has_ended: bool,
}

impl Process {
    /// Prepares a command to become this process. The clock then starts it.
    pub fn prepare(id: &ProcessId, launch: &Launch, bootstrap: &str, command: &mut Command) -> io::Result<Self> {
        let (stdout, stdout_writer) = OutputPipe::open(LINE_MAX)?;
        let (stderr, stderr_writer) = OutputPipe::open(LINE_MAX)?;
        launch.configure(command.stdout(stdout_writer).stderr(stderr_writer), &id.host, bootstrap);
        Ok(Self {
            id: id.clone(),
            says: launch.says.clone(),
            lists_rows: launch.lists_rows,
            secret: launch.secret.clone(),
            log: Rc::clone(&launch.log),
            supervisor: None,
            input: None,
            streams: [Some(stdout), Some(stderr)],
            last_lines: LastLines::default(),
            last_output: None,
            has_ended: false,
        })
    }

    pub const fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Whether the process is to be killed before its grace period ends. It is true at most once.
    pub fn take_flood(&mut self) -> bool {
        let is_flooding = self.last_output.take_if(|bytes| *bytes > LAST_OUTPUT_MAX).is_some();
        if is_flooding {
            self.log.borrow_mut().add(b"[simctl] the process keeps printing after SIGTERM, and gets SIGKILL\n");
        }
        is_flooding
    }

    pub fn last_lines(&self) -> Vec<String> {
        self.last_lines.to_vec()
    }

    /// Blocks while a debugger waits for a command. Returns whether it has waited.
    pub(crate) fn answer_prompt(&mut self) -> bool {
        let (Some(input), Some(stream)) = (&mut self.input, &mut self.streams[0]) else { return false };
        // As in `(Pdb) `, `(gdb) `, `main[1] ` and `debug> `.
        if !matches!(stream.unfinished[..], [.., b')' | b']' | b'>', b' ']) {
            return false;
        }

        match debugger::answer(&stream.unfinished, stream.as_fd(), input) {
            Prompt::Withdrawn => {}
            Prompt::Answered => stream.unfinished.clear(),
            Prompt::EndOfInput => self.input = None,
        }
        true
    }

    /// What is to be polled, each with its number for [`Self::read`]: the streams, and then the supervisor's socket.
    pub fn descriptors(&self, with_streams: bool) -> impl Iterator<Item = (usize, BorrowedFd<'_>)> {
        let polled: &[Option<OutputPipe>] = if with_streams { &self.streams } else { &[] };
        let open = polled.iter().enumerate().filter_map(|(which, stream)| Some((which, stream.as_ref()?.as_fd())));
        open.chain(self.supervisor.as_ref().map(|supervisor| (self.streams.len(), supervisor.as_fd())))
    }

    pub fn read(&mut self, which: usize, inputs: &mut Vec<Input>) {
        if which < self.streams.len() {
            self.read_lines(which, inputs);
        } else if let Some(supervisor) = &mut self.supervisor {
            let exit = supervisor.wait();
            self.finish(exit, inputs);
        }
    }

    /// Reads the rest of the output of a process that has ended, and reports its end.
    pub fn finish(&mut self, exit: Exit, inputs: &mut Vec<Input>) {
        for which in 0..self.streams.len() {
            for _ in 0..PIPE_READS {
                self.read_lines(which, inputs);
            }
        }

        let ProcessId { host, start } = self.id.clone();
        self.log.borrow_mut().add(format!("[simctl] process {start} {exit}\n").as_bytes());
        let last_lines = self.last_lines().join("\n");
        inputs.push(Input::Exited { host, start, exit, last_lines });
        self.has_ended = true;
    }

    fn read_lines(&mut self, which: usize, inputs: &mut Vec<Input>) {
        let Some(stream) = &mut self.streams[which] else { return };
        let has_rows = self.lists_rows && which == 0;
        let (lines, may_claim) = match stream.read_lines() {
            Transfer::Done(lines) => (lines, has_rows || self.says != Says::default()),
            Transfer::Blocked => return,
            Transfer::Closed => {
                let mut rest = std::mem::take(&mut stream.unfinished);
                self.streams[which] = None;
                if rest.is_empty() {
                    return;
                }
                // A line without its end may have been cut by a kill, so it claims nothing. For a last row, the exit
                // code tells whether it is complete.
                rest.push(b'\n');
                (rest, has_rows)
            }
        };

        self.last_output = self.last_output.map(|bytes| bytes + lines.len());
        let lines = self.without_secret(lines);
        self.log.borrow_mut().add(&lines);
        let lines = String::from_utf8_lossy(&lines);
        self.last_lines.add(&lines);
        if may_claim {
            for line in lines.lines().filter(|line| has_rows || self.says.is_claim(line)) {
                inputs.push(Input::Line { host: self.id.host.clone(), start: self.id.start, text: line.to_owned() });
            }
        }
    }

    fn without_secret(&self, lines: Vec<u8>) -> Vec<u8> {
        let text = String::from_utf8_lossy(&lines);
        if text.contains(&self.secret) {
            text.replace(&self.secret, problem::secret::HIDDEN).into_bytes()
        } else {
            lines
        }
    }
}
