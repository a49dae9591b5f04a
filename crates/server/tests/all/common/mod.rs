//! Starts the program under test, and finds free ports for it.

#![allow(dead_code, reason = "each test file uses a part")]

mod ports;

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};
use std::time::Duration;

use client::{Admin, ClientConfig, NewTopic};
use runtime::{Address, Env, os};

pub use ports::free_ports;

/// A running `wavetank-broker`, started as a user starts it.
pub struct Program {
    pub child: Child,
    out: BufReader<ChildStdout>,
}

impl Program {
    pub fn start(dir: &Path, arguments: &[&str]) -> Self {
        Self::run(Command::new(broker_program()), dir, arguments)
    }

    /// Starts the program in a shell, after the commands `first`.
    pub fn start_after(first: &str, dir: &Path, arguments: &[&str]) -> Self {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{first}; exec \"$0\" \"$@\"")]).arg(broker_program());
        Self::run(shell, dir, arguments)
    }

    fn run(mut command: Command, dir: &Path, arguments: &[&str]) -> Self {
        command.current_dir(dir).args(arguments).args(["--log", "warn"]);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the program starts");
        let out = BufReader::new(child.stdout.take().expect("a pipe"));
        Self { child, out }
    }

    /// Reads the output until the program says how to connect, and returns it.
    pub fn until_ready(&mut self) -> String {
        let mut reported = String::new();
        while !reported.contains("connect with") {
            let read = self.out.read_line(&mut reported).expect("text");
            assert!(read > 0, "it ended: {reported}{}", self.errors());
        }
        reported
    }

    fn errors(&mut self) -> String {
        let mut text = String::new();
        self.child.stderr.take().expect("a pipe").read_to_string(&mut text).expect("text");
        text
    }

    pub fn ask_to_end(&self, at_once: bool) {
        os::ask_to_end(self.child.id(), at_once).expect("it runs");
    }

    /// Waits for the end of the program. Returns its exit status and its error output.
    pub fn end(mut self) -> (ExitStatus, String) {
        let errors = self.errors();
        (self.child.wait().expect("it ends"), errors)
    }
}

impl Drop for Program {
    /// Ends the program of a failed test. The nodes of a cluster end with the process that started them.
    fn drop(&mut self) {
        drop(self.child.kill());
    }
}

/// The longest time that any step may take, even on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// A client with short backoffs and long timeouts. After a timeout it would repeat its request, which duplicates a
/// record or fails with `TOPIC_ALREADY_EXISTS`.
pub fn patient_client(name: &'static str, servers: Vec<Address>) -> ClientConfig {
    ClientConfig {
        connection_setup_timeout: TIMEOUT / 3,
        request_timeout: TIMEOUT / 3,
        default_api_timeout: TIMEOUT,
        delivery_timeout: TIMEOUT,
        ..ClientConfig::fast(name, servers)
    }
}

pub async fn create(env: &Env, server: &Address, topic: NewTopic) {
    let admin = Admin::new(env, patient_client("admin", vec![server.clone()]));
    let name = topic.name.clone();
    let made = admin.create_topics(&[topic]).await;
    assert!(made.values().all(Result::is_ok), "{made:?}");
    admin.wait_for_leaders(&[name]).await.expect("leaders");
}

/// Cargo's variable for this path has a hyphen in its name, so the shell that runs `.cargo/rustc-wrapper` may drop it.
/// Cargo sets it again when it runs the test.
pub fn broker_program() -> std::path::PathBuf {
    std::env::var_os("CARGO_BIN_EXE_wavetank-broker").expect("cargo runs the test").into()
}
