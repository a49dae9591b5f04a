//! Runs one seed in a process of its own. The process begins with fresh statics, can be killed if it hangs, and affects
//! no other run if it crashes.
//!
//! [`ChildRun`] describes a run and carries it out, and [`ChildOutcome`] has the result. The process is `simctl run`
//! or `simctl test` with `--one-of-many`, which prints one [`RunSummary`].

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::OnceLock;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use collections::StableSort;
use local_machine::exit::INTERRUPTED;
use local_machine::interrupt;
use local_machine::machine::{self, Stopwatch};
use report::{Verdict, command_options, shell_word};
use rustix::process::{Pid, Signal, kill_process};
use scenario::Scenario;

use crate::run_summary::RunSummary;

static PASSED_OPTIONS: OnceLock<Vec<String>> = OnceLock::new();

/// Gives these options to every run that this build makes in another process.
pub fn pass_options(options: Vec<String>) {
    PASSED_OPTIONS.get_or_init(|| options);
}

/// When a run writes its folder.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Report {
    Never,
    UnlessPassed,
    Always,
}

/// A run in a process of its own.
#[derive(Clone)]
pub struct ChildRun {
    /// Another build of this program that makes the run.
    pub program: Option<PathBuf>,
    pub file: PathBuf,
    /// The scenario, if it is not to be read from `file`.
    pub text: Option<String>,
    pub seed: u64,
    /// Values that replace those of the scenario.
    pub sets: Vec<String>,
    pub plant: Option<String>,
    /// The folder for reports.
    pub out: PathBuf,
    pub report: Report,
    /// The hosts whose events are written to its trace.
    pub trace: Option<Vec<String>>,
    /// Whether it begins with holes in its heap, so that addresses have another order than in the run with which it is
    /// compared.
    pub second: bool,
    /// Whether its line includes [`RunSummary::details`].
    pub has_details: bool,
    /// Whether its line includes [`RunSummary::situations`].
    pub has_situations: bool,
    /// The events to report, together with all checkpoints.
    pub window: Option<Range<u64>>,
    /// The last arguments of the process, which give the commands of the scenario's programs, if it has any.
    pub commands: Option<Vec<OsString>>,
    /// Counts the runs of its seed, if there are several.
    pub turn: Option<u32>,
    /// The limit on its CPU time. The limit on wall time is five times as much.
    pub limit: Duration,
}

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct ChildOutcome {
    /// Its exit code; 70 if it had none.
    pub code: u8,
    /// The line that it printed.
    pub line: Option<RunSummary>,
    /// The last error or other line that it printed, or the way in which it ended.
    pub last_line: String,
    /// Whether it was killed because it took too long.
    pub hung: bool,
    /// Whether Ctrl-C has ended it before it had a result. It counts as not run.
    pub dropped: bool,
    /// Its wall time.
    pub wall: Duration,
}

impl ChildOutcome {
    /// Why the folder of the run could not be written. A process that has printed its result can only fail in that.
    pub(crate) fn write_error(&self) -> Option<&str> {
        if self.line.is_some() { self.last_line.strip_prefix("error: ") } else { None }
    }

    /// The CPU time of the run; its wall time if that is not known.
    pub fn cpu(&self) -> Duration {
        match &self.line {
            Some(line) if !line.cpu().is_zero() => line.cpu(),
            _ => self.wall,
        }
    }
}

impl ChildRun {
    /// A run without options and without a folder, which may take `limit` of CPU time.
    pub fn new(file: &Path, seed: u64, limit: Duration) -> Self {
        Self {
            program: None,
            file: file.to_owned(),
            text: None,
            seed,
            sets: Vec::new(),
            plant: None,
            out: PathBuf::from("."),
            report: Report::Never,
            trace: None,
            second: false,
            has_details: false,
            has_situations: false,
            window: None,
            commands: None,
            turn: None,
            limit,
        }
    }

    /// The same run again, in another process with another heap, and without a folder.
    pub fn again(&self) -> Self {
        Self { report: Report::Never, trace: None, second: true, ..self.clone() }
    }

    /// The same run, which also reports these events and every checkpoint.
    pub fn recording(&self, window: Range<u64>) -> Self {
        Self { window: Some(window), report: Report::Never, trace: None, ..self.clone() }
    }

    /// The command that repeats the run, for a run that printed no result.
    pub fn command(&self) -> String {
        let file = shell_word(&self.file.display().to_string());
        let run = format!("{file} --seed {}{}", self.seed, command_options(&self.sets, self.plant.as_deref()));
        if self.commands.is_some() { format!("simctl test {run} -- COMMAND") } else { format!("simctl run {run}") }
    }

    fn process(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.arg(if self.commands.is_some() { "test" } else { "run" });
        command.arg(&self.file).arg("--seed").arg(self.seed.to_string()).arg("--one-of-many");
        command.arg("--out").arg(&self.out);
        for set in &self.sets {
            command.arg("--set").arg(set);
        }
        if let Some(plant) = &self.plant {
            command.arg("--plant").arg(plant);
        }
        if let Some(hosts) = &self.trace {
            command.arg(format!("--trace={}", hosts.join(",")));
        }
        if self.report == Report::Never {
            command.arg("--no-report");
        } else if self.report == Report::Always {
            command.arg("--keep");
        }
        if self.text.is_some() {
            command.arg("--piped");
        }
        if self.has_details {
            command.arg("--details");
        }
        if self.has_situations {
            command.arg("--situations");
        }
        if self.second && self.commands.is_none() {
            command.arg("--second");
        }
        if let Some(window) = &self.window {
            command.arg(format!("--window={}..{}", window.start, window.end));
        }
        // Another build may not know this option.
        if self.program.is_none() {
            command.arg(format!("--parent={}", std::process::id()));
            command.args(PASSED_OPTIONS.get().into_iter().flatten());
        }
        if let Some(commands) = &self.commands {
            if let Some(turn) = self.turn {
                command.arg(format!("--turn={turn}"));
            }
            command.args(commands);
        }
        // The process has a group of its own, so that Ctrl-C in a terminal reaches only the sweep, which passes it
        // on.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        command
    }

    /// Runs the process until it ends.
    pub fn run(&self) -> io::Result<ChildOutcome> {
        let (mut reader, writer) = io::pipe()?;
        let mut command = match &self.program {
            Some(program) => self.process(program),
            None => self.process(&std::env::current_exe()?),
        };
        command.stdin(Stdio::piped()).stdout(writer.try_clone()?).stderr(writer);
        let watch = Stopwatch::start();
        let mut child = command.spawn()?;
        // Now only the process holds the pipe's writing end.
        drop(command);
        let (sender, output) = channel();
        let read = std::thread::Builder::new().name("reader".to_owned()).spawn(move || {
            let mut bytes = Vec::new();
            let read = reader.read_to_end(&mut bytes);
            drop(sender.send(read.map(|_| bytes)));
        })?;
        if let (Some(mut input), Some(text)) = (child.stdin.take(), &self.text) {
            // A process that ends before it has read this has no result, which is reported.
            drop(input.write_all(text.as_bytes()));
        }
        let mut hung = false;
        let mut is_interrupted = false;
        let bytes = loop {
            match output.recv_timeout(Duration::from_millis(200)) {
                Ok(bytes) => break bytes?,
                Err(RecvTimeoutError::Disconnected) => break Vec::new(),
                Err(RecvTimeoutError::Timeout) => {}
            }
            let elapsed = watch.elapsed();
            let late = elapsed > self.limit
                && (elapsed > 5 * self.limit || machine::cpu_of(child.id()).is_none_or(|cpu| cpu > self.limit));
            if interrupt::is_requested() && !is_interrupted {
                is_interrupted = true;
                // A simulation ends at once. A run with programs ends them first, and a report is written to its end.
                _ = kill_process(Pid::from_child(&child), Signal::INT);
            }
            hung |= late && !is_interrupted;
            if late || interrupt::was_repeated() {
                // The process may have ended in the meantime.
                drop(child.kill());
            }
        };
        let status = child.wait()?;
        drop(read.join());
        if is_interrupted && !hung && status.code().is_none_or(|code| code == i32::from(INTERRUPTED)) {
            let last_line = "it was interrupted".to_owned();
            return Ok(ChildOutcome { code: INTERRUPTED, last_line, dropped: true, ..ChildOutcome::default() });
        }

        let printed = String::from_utf8_lossy(&bytes);
        let line = RunSummary::parse(&printed);
        let mut others = printed.lines().rev().filter(|line| !line.trim().is_empty() && !line.starts_with('{'));
        // An error may go on with advice or with the output of a node.
        let last = others.clone().find(|line| line.starts_with("error: ")).or_else(|| others.next());
        Ok(ChildOutcome {
            code: code(status),
            last_line: last.map_or_else(|| how_it_ended(status), str::to_owned),
            line,
            hung,
            dropped: false,
            wall: watch.elapsed(),
        })
    }
}

/// The time after which a run with programs hangs. Beyond the times in its scenario it gets two minutes to end.
pub fn limit_with_programs(scenario: &Scenario) -> Duration {
    let phases = Duration::from_nanos(scenario.phase_starts().pop().unwrap_or(0));
    let mut limit = Duration::from_secs(120) + phases;
    for program in &scenario.programs {
        // A program gets its patience to catch up, and again for missing effects.
        limit += Duration::from_nanos(program.startup) + 2 * Duration::from_nanos(program.patience);
    }
    limit
}

fn code(status: ExitStatus) -> u8 {
    status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(Verdict::Bug.exit_code())
}

fn how_it_ended(status: ExitStatus) -> String {
    #[cfg(unix)]
    if let Some(signal) = std::os::unix::process::ExitStatusExt::signal(&status) {
        let hint = if signal == 9 { ": out of memory?" } else { "" };
        return format!("ended by signal {signal}{hint}");
    }
    format!("ended with {status} and printed nothing")
}

/// Makes holes in the heap, so that later allocations have another order than in a run without this call.
///
/// Code that sorts by address gives the same order in two processes that allocate in the same way. With this call it
/// does not.
pub fn fragment_heap() {
    let mut draw = 0x9e37_79b9_7f4a_7c15_u64;
    let mut kept = Vec::new();
    let mut freed = Vec::new();
    for index in 0..4_096_u64 {
        draw = draw.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(index);
        // An allocator keeps each class of sizes apart, so all classes up to 16 KiB get holes.
        let size = (16 + (draw >> 28) % 16) << ((draw >> 33) % 10);
        let block = vec![1_u8; usize::try_from(size).unwrap_or(16)].into_boxed_slice();
        if draw >> 63 == 0 { kept.push(block) } else { freed.push((draw, block)) }
    }
    // Free lists return their blocks in the order in which they were freed, or in the opposite one.
    freed.stable_sort_by_key(|(draw, _)| *draw);
    drop(std::hint::black_box(freed));
    std::mem::forget(std::hint::black_box(kept));
}
