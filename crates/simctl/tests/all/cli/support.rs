//! An empty folder in which a test runs the program, and helpers for other processes.

#![expect(clippy::disallowed_methods, reason = "tests read and write the program's files, and wait for processes")]

use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use crate::cli::{elsewhere, text};

/// The bug that the scenario `canary` finds.
pub const PLANT: &str = "last_replica_standing";

/// A scenario whose run takes far longer than any test waits.
pub const ENDLESS: &str = r#"schema = 2
name = "endless"
about = "Runs until the test ends it."
cluster = { brokers = 3, timers = "fast" }
topics.orders = { partitions = 1, replicas = 3 }
load.w = { produce = "orders", rate = "1/s" }
timeline.phases = [{ name = "steady", for = "40h" }]
expect = {}
"#;

pub struct Workdir(tempfile::TempDir);

impl Workdir {
    pub fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Runs a command, which must end with this code and print these words. Returns its standard output.
    #[track_caller]
    pub fn run(&self, command: &str, code: i32, words: &str) -> String {
        let output = elsewhere(self.0.path(), &command.split_whitespace().collect::<Vec<_>>());
        let all = text(&output.stdout) + &text(&output.stderr);
        assert_eq!((output.status.code(), all.contains(words)), (Some(code), true), "{command}\n{all}");
        text(&output.stdout)
    }

    /// Runs a command with the default output, which must fit into this many lines of 100 columns. Returns the output.
    #[track_caller]
    pub fn screen(&self, command: &str, code: i32, max_lines: usize) -> String {
        let mut simctl = crate::program::with_default_output();
        let output = simctl.current_dir(self.0.path()).args(command.split_whitespace()).output().unwrap();
        let screen = text(&output.stdout);

        assert_eq!(output.status.code(), Some(code), "{command}\n{screen}{}", text(&output.stderr));
        assert!(screen.lines().count() <= max_lines, "{command}\n{screen}");
        // A command for the user to copy is never wrapped.
        for line in screen.lines().filter(|line| !line.contains("  simctl ")) {
            assert!(line.chars().count() <= 100, "{command}\n{line}");
        }
        screen
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub fn json(&self, name: &str) -> serde_json::Value {
        serde_json::from_str(&self.read(name)).unwrap()
    }

    pub fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).unwrap();
    }
}

/// The folder of the report that a command has named.
pub fn folder(printed: &str) -> &str {
    printed.lines().find_map(|line| line.strip_prefix("page   ")?.strip_suffix("/report.html")).expect("a page")
}

/// A text with one blank between its words.
pub fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Fails the test unless `program` is on the `PATH`. `package` is what the reader should install.
#[track_caller]
pub fn require(program: &str, package: &str) {
    let lookup = Command::new("sh").args(["-c", &format!("command -v {program}")]).output().expect("a shell");
    assert!(lookup.status.success(), "this test needs `{program}` on the PATH: install {package}");
}

/// Sends a signal, such as `-TERM`. Uses the shell's built-in command, because minimal systems have no `kill` program.
pub fn send_signal(child: &Child, signal: &str) {
    let kill = format!("kill {signal} {}", child.id());
    assert!(Command::new("sh").args(["-c", &kill]).status().expect("a shell").success(), "{kill}");
}

/// Polls a condition. The limit of five minutes only keeps a broken test from blocking all others.
#[track_caller]
#[expect(clippy::disallowed_types, reason = "waits in real time")]
pub fn wait_until(holds: impl Fn() -> bool) {
    let start = std::time::Instant::now();
    while !holds() {
        assert!(start.elapsed() < Duration::from_secs(300), "the condition was not met within five minutes");
        std::thread::sleep(Duration::from_millis(20));
    }
}
