//! One process of an instance, under its [`supervisor`] or the tracer, and the lines that it prints.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, PipeWriter, Read};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::rc::Rc;

use program_host::{Exit, Input, Signal};
use scenario::Says;
use tracer::{Job, Tracer};

use crate::debugger::{self, Prompt};
use crate::last_lines::LastLines;
use crate::log::Log;
use crate::simulated_clock::SimulatedClock;
use crate::supervisor::{self, Supervisor};

/// The rest of a longer line is dropped. No more is read at a time, so that the world is not held up.
const LINE_MAX: usize = 16 << 10;
/// A pipe holds no more than so many reads take.
const PIPE_READS: usize = 65;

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
    /// Gives a command the folder, the environment and the output pipes of an instance.
    fn configure(&self, command: &mut Command, host: &str, bootstrap: &str) {
        if let Some(folder) = &self.folder {
            command.current_dir(folder).env("PWD", folder);
        }
        command
            .env("KAFKA_BOOTSTRAP_SERVERS", bootstrap)
            .env("WAVETANK_INSTANCE", program_host::number(host))
            // A line that waits in a buffer claims nothing.
            .env("PYTHONUNBUFFERED", "1")
            .envs(self.env.iter().map(|(name, value)| (name, program_host::fill(value, host, bootstrap))))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
    }
}

/// How a process runs.
pub enum Mode<'a> {
    WallClock,
    Debugger,
    Simulated(&'a mut Tracer),
}

/// Who signals a process and reports its end.
enum Parent {
    Supervisor(Supervisor),
    Tracer(Job),
}

/// Standard output or standard error.
struct Stream {
    pipe: File,
    /// The line that has not ended yet.
    line: Vec<u8>,
}

pub struct Process {
    host: String,
    start: u32,
    says: Says,
    lists_rows: bool,
    secret: String,
    log: Rc<RefCell<Log>>,
    parent: Parent,
    /// The standard input of a debugger.
    input: Option<PipeWriter>,
    /// `None` after its end.
    streams: [Option<Stream>; 2],
    last_lines: LastLines,
    has_ended: bool,
}

impl Process {
    pub fn start(launch: &Launch, host: &str, start: u32, bootstrap: &str, mode: Mode<'_>) -> io::Result<Self> {
        let mut input = None;
        let (parent, pipes) = if let Mode::Simulated(tracer) = mode {
            let (program, arguments) = launch.command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
            let mut command = Command::new(program);
            launch.configure(command.args(arguments).stdin(Stdio::null()), host, bootstrap);
            let (job, mut child) = tracer.spawn(&mut command)?;
            (Parent::Tracer(job), take_pipes(&mut child))
        } else {
            let mut command = supervisor::command(&launch.command)?;
            launch.configure(&mut command, host, bootstrap);
            if matches!(mode, Mode::Debugger) {
                let (reader, writer) = io::pipe()?;
                command.env(supervisor::HAS_INPUT, "1").stderr(reader);
                input = Some(writer);
                launch.log.borrow_mut().show();
            }
            let mut supervisor = Supervisor::spawn(&mut command)?;
            let pipes = take_pipes(&mut supervisor.child);
            (Parent::Supervisor(supervisor), pipes)
        };

        for pipe in pipes.iter().flatten() {
            rustix::io::ioctl_fionbio(pipe, true)?;
        }
        let streams = pipes.map(|pipe| Some(Stream { pipe: pipe?.into(), line: Vec::new() }));
        launch.log.borrow_mut().add(format!("[simctl] process {start} starts\n").as_bytes());
        Ok(Self {
            host: host.to_owned(),
            start,
            says: launch.says.clone(),
            lists_rows: launch.lists_rows,
            secret: launch.secret.clone(),
            log: Rc::clone(&launch.log),
            parent,
            input,
            streams,
            last_lines: LastLines::default(),
            has_ended: false,
        })
    }

    pub fn is(&self, host: &str, start: u32) -> bool {
        self.host == host && self.start == start
    }

    /// `None` on the wall clock.
    pub const fn job(&self) -> Option<Job> {
        match self.parent {
            Parent::Supervisor(_) => None,
            Parent::Tracer(job) => Some(job),
        }
    }

    pub fn host(&self) -> &str {
        &self.host
    }

    pub const fn has_ended(&self) -> bool {
        self.has_ended
    }

    pub fn last_lines(&self) -> Vec<String> {
        self.last_lines.to_vec()
    }

    /// Blocks while a debugger waits for a command. Returns whether it has waited.
    pub fn answer_prompt(&mut self) -> bool {
        let (Some(input), Some(stream)) = (&mut self.input, &mut self.streams[0]) else { return false };
        // As in `(Pdb) `, `(gdb) `, `main[1] ` and `debug> `.
        if !matches!(stream.line[..], [.., b')' | b']' | b'>', b' ']) {
            return false;
        }

        match debugger::answer(&stream.line, stream.pipe.as_fd(), input) {
            Prompt::Withdrawn => {}
            Prompt::Answered => stream.line.clear(),
            Prompt::EndOfInput => self.input = None,
        }
        true
    }

    /// `clock` is that of the run, if it is simulated.
    pub fn signal(&mut self, signal: Signal, clock: Option<&mut SimulatedClock>) -> io::Result<()> {
        match (&mut self.parent, clock) {
            (Parent::Supervisor(supervisor), _) => supervisor.signal(signal),
            (Parent::Tracer(job), Some(clock)) => clock.signal(*job, signal)?,
            (Parent::Tracer(_), None) => {}
        }
        Ok(())
    }

    /// What is to be polled, each with its number for [`Self::read`]: the streams, and then the supervisor's socket.
    pub fn descriptors(&self, with_streams: bool) -> impl Iterator<Item = (usize, BorrowedFd<'_>)> {
        let polled: &[Option<Stream>] = if with_streams { &self.streams } else { &[] };
        let open = polled.iter().enumerate().filter_map(|(which, stream)| Some((which, stream.as_ref()?.pipe.as_fd())));
        open.chain(match &self.parent {
            Parent::Supervisor(supervisor) => Some((self.streams.len(), supervisor.as_fd())),
            Parent::Tracer(_) => None,
        })
    }

    pub fn read(&mut self, which: usize, inputs: &mut Vec<Input>) {
        if which < self.streams.len() {
            self.read_lines(which, inputs);
        } else if let Parent::Supervisor(supervisor) = &mut self.parent {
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
        self.log.borrow_mut().add(format!("[simctl] process {} {exit}\n", self.start).as_bytes());
        let last_lines = self.last_lines().join("\n");
        inputs.push(Input::Exited { host: self.host.clone(), start: self.start, exit, last_lines });
        self.has_ended = true;
    }

    fn read_lines(&mut self, which: usize, inputs: &mut Vec<Input>) {
        let Some(mut stream) = self.streams[which].take() else { return };
        let mut buffer = [0; LINE_MAX];
        let has_rows = self.lists_rows && which == 0;
        let read = match stream.pipe.read(&mut buffer) {
            Ok(0) if stream.line.is_empty() => return,
            // The exit code tells whether the last row is complete.
            Ok(0) if has_rows => &b"\n"[..],
            // A line without its end may have been cut by a kill, so it claims nothing.
            Ok(0) => return self.remember(&self.without_secret([&stream.line[..], b"\n"].concat())),
            Ok(length) => &buffer[..length],
            Err(_) => &[],
        };
        let is_end = |byte: &u8| *byte == b'\n';
        let first = read.iter().position(is_end).unwrap_or(read.len());
        stream.line.extend_from_slice(&read[..first.min(LINE_MAX - stream.line.len())]);
        if let Some(last) = read.iter().rposition(is_end) {
            let mut lines = std::mem::replace(&mut stream.line, read[last + 1..].to_vec());
            lines.extend_from_slice(&read[first..=last]);
            let lines = self.without_secret(lines);
            self.remember(&lines);
            if has_rows || self.says != Says::default() {
                let lines = String::from_utf8_lossy(&lines);
                let claim =
                    |text: &str| Input::Line { host: self.host.clone(), start: self.start, text: text.to_owned() };
                inputs.extend(lines.lines().filter(|line| has_rows || self.says.is_claim(line)).map(claim));
            }
        }
        self.streams[which] = Some(stream);
    }

    fn without_secret(&self, lines: Vec<u8>) -> Vec<u8> {
        let text = String::from_utf8_lossy(&lines);
        if text.contains(&self.secret) {
            text.replace(&self.secret, problem::secret::HIDDEN).into_bytes()
        } else {
            lines
        }
    }

    /// Takes whole lines.
    fn remember(&mut self, lines: &[u8]) {
        self.log.borrow_mut().add(lines);
        self.last_lines.add(&String::from_utf8_lossy(lines));
    }
}

fn take_pipes(child: &mut Child) -> [Option<OwnedFd>; 2] {
    [child.stdout.take().map(OwnedFd::from), child.stderr.take().map(OwnedFd::from)]
}
