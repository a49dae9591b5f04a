//! `simctl serve --control` and `simctl ctl`.

#![expect(clippy::disallowed_types, reason = "tests talk to the program")]

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use crate::cli::ports::free_ports;
use crate::cli::support::{Workdir, folder};
use crate::cli::text;

const SIMCTL: &str = env!("CARGO_BIN_EXE_simctl");

/// A cluster, which ends with the test.
struct Served {
    workdir: Workdir,
    process: Child,
    ready: Value,
}

impl Served {
    fn start(options: &str) -> Self {
        let workdir = Workdir::new();
        let mut command = Command::new(SIMCTL);
        command.args(["serve", "--control", "--until-stdin-ends", "--set", "topics.orders.replicas=3"]);
        command.args(options.split_whitespace()).current_dir(workdir.path(""));
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(process.stdout.take().unwrap()).lines().next().expect("a line").unwrap();
        Self { workdir, process, ready: serde_json::from_str(&line).unwrap() }
    }

    fn url(&self) -> &str {
        self.ready["control"].as_str().unwrap()
    }

    /// The address and the token.
    fn parts(&self) -> (&str, &str) {
        self.url().strip_prefix("http://").unwrap().split_once('/').unwrap()
    }

    #[track_caller]
    fn ctl(&self, command: &str, code: i32, words: &str) -> String {
        self.workdir.run(&format!("ctl --control {} {command}", self.url()), code, words)
    }

    /// The status and the body of the response. `head` is the request's line and its headers.
    fn send(&self, head: &str, body: &str) -> (u16, Value) {
        let mut stream = TcpStream::connect(self.parts().0).unwrap();
        stream.write_all(format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        (response[9..12].parse().unwrap(), serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap())
    }

    #[track_caller]
    fn ask(&self, method: &str, path: &str, body: Value) -> Value {
        let (address, token) = self.parts();
        let head = format!("{method} /{token}/v1/{path} HTTP/1.1\r\nHost: {address}");
        let (status, response) = self.send(&head, &body.to_string());
        assert_eq!(status, 200, "{response}");
        response
    }

    /// Waits until it ends by itself. Returns its exit code and its standard error.
    fn end(&mut self) -> (Option<i32>, String) {
        let _stdin = self.process.stdin.take();
        let printed = std::io::read_to_string(self.process.stderr.take().unwrap()).unwrap();
        (self.process.wait().unwrap().code(), printed)
    }
}

#[test]
fn a_failover_is_checked_exported_and_replayed() {
    let load = "--set load.writers.produce=orders --set load.writers.rate=20/s";
    let allow = r#"--set expect.allow=[{what="effect(alone)",why="unused"}]"#;
    let mut served = Served::start(&format!("--out runs {load} {allow}"));
    assert_ne!(served.ctl("client billing", 0, "127.0.0.1:").trim(), served.ready["bootstrap"]);
    served.ctl("isolate billing-1 --label alone", 0, "alone  active");
    let kill = served.ctl("--json kill leader(orders/0) --restart-after 3s", 0, "");
    let killed = serde_json::from_str::<Value>(&kill).unwrap()["hosts"][0].as_str().unwrap().to_owned();
    let change = served.ctl("wait leader_changed(orders/0) --since kill", 0, "leader_changed(orders/0)");
    assert!(!change.contains(&killed), "{change}");
    served.ctl("hits kill", 0, "1");
    served.ctl("hits kil", 2, "did you mean `kill`?");
    served.ctl("wait truncated(orders) --timeout 1ms --after 1000000", 4, "no `truncated(orders)` within 1ms");
    served.ctl("wait whole", 0, "whole");
    served.ctl("status", 0, "the cluster is whole");
    // Nobody has watched so far, and yet the page can draw the traffic of the last minute.
    let status = served.ask("GET", "cluster", Value::Null);
    let seconds = status["recent"].as_array().unwrap();
    assert_eq!(seconds.len() as u64, (status["at_ns"].as_u64().unwrap() / 1_000_000_000).min(60));
    let written: u64 = seconds.iter().map(|second| second["written"].as_u64().unwrap()).sum();
    let partitions = status["partitions"].as_array().unwrap().iter().filter(|it| it["topic"] == "orders");
    let offsets: u64 = partitions.map(|it| it["high_watermark"].as_u64().unwrap()).sum();
    assert!(0 < written && written <= offsets, "{status}");
    served.workdir.write("export.toml", &served.ctl("export", 0, "[program.billing]"));
    served.workdir.run("check export.toml", 0, "2 faults");

    let verdict = served.ctl("verdict", 0, "PASS");
    assert!(verdict.contains("not checked: app, billing"), "{verdict}");
    let (code, printed) = served.end();
    assert_eq!(code, Some(0), "{printed}");
    served.ctl("status", 6, "still running?");
    served.workdir.run(&format!("replay {}", folder(&printed)), 0, "as before");
}

#[test]
fn ports_stay_the_same_through_a_hundred_restarts() {
    let served = Served::start("");
    for round in 0..100 {
        served.ask("POST", "faults", json!({ "kill": format!("b{}", round % 3 + 1) }));
        served.ask("DELETE", "faults/all", Value::Null);
    }
    served.ask("POST", "wait", json!({ "event": "whole" }));
    assert_eq!(served.ask("POST", "clients", json!({ "name": "app" }))["bootstrap"], served.ready["bootstrap"]);
    for address in served.ready["bootstrap"].as_str().unwrap().split(',') {
        // ApiVersions of version 0, with the correlation id 7.
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0, 0]).unwrap();
        let mut response = [0; 10];
        stream.read_exact(&mut response).unwrap();
        assert_eq!(response[4..], [0, 0, 0, 7, 0, 0], "{address}");
    }
}

#[test]
fn a_request_without_the_token_or_with_a_mistake_changes_nothing() {
    let served = Served::start("");
    let (address, token) = served.parts();
    let own = format!("Host: {address}");
    for (path, headers) in [
        (String::new(), own.clone()),
        ("/".to_owned(), own.clone()),
        (format!("/{}", &token[..31]), own.clone()),
        (format!("/{}", "0".repeat(32)), own.clone()),
        (format!("/{token}"), "Accept: */*".to_owned()),
        (format!("/{token}"), "Host: example.test".to_owned()),
        (format!("/{token}"), format!("{own}\r\nOrigin: http://example.test")),
        (format!("/{token}"), format!("{own}\r\nOrigin: null")),
    ] {
        let (status, response) =
            served.send(&format!("POST {path}/v1/faults HTTP/1.1\r\n{headers}"), r#"{"kill": "b1"}"#);
        assert!(status == 403 && !response.to_string().contains(token), "{path} {headers}: {response}");
    }
    let (status, response) = served.send(&format!("POST /{token}/v1/faults HTTP/1.1\r\n{own}"), r#"{"kil": "b1"}"#);
    assert!(status == 400 && response.to_string().contains("did you mean `kill`?"), "{response}");
    assert_eq!(served.ask("GET", "cluster", Value::Null)["faults"], json!([]));
    served.ctl("verdict", 4, "app never sent a request: it must connect to the `bootstrap`");
}

#[test]
fn it_ends_with_its_standard_input_or_at_its_limit_of_memory() {
    let mut served = Served::start("");
    drop(served.process.stdin.take());
    assert_eq!(served.end().0, Some(0));
    let load = "--set load.writers.produce=orders --set load.writers.rate=1k/s --set load.writers.record=100KB";
    let (code, printed) = Served::start(&format!("--memory 100MB {load}")).end();
    assert!(code == Some(4) && printed.contains("--memory"), "{code:?} {printed}");
}

#[test]
fn a_program_gives_commands_and_no_file_has_the_token() {
    let workdir = Workdir::new();
    let scenario = r#"schema = 1
name = "suite"
about = "A test suite that brings its own faults."
cluster = { brokers = 3 }
program.app = { once = true }
timeline = { phases = [{ name = "all", for = "5min" }], early_end = true }
expect = { safety = "all" }"#;
    workdir.write("suite.toml", scenario);
    let suite = r#"echo "$WAVETANK_CONTROL" | tee url; "$0" ctl kill b2 && "$0" ctl wait fenced --since kill; ! "$0" ctl verdict"#;
    let mut command = Command::new(SIMCTL);
    let output =
        command.args(["test", "suite.toml", "--", "sh", "-c", suite, SIMCTL]).current_dir(workdir.path("")).output();
    let output = output.unwrap();
    let printed = text(&output.stdout);
    let run = folder(&printed);
    let log = workdir.read(&format!("{run}/app-1.log"));
    assert!(log.contains("b2  fenced") && log.contains("has a fixed length"), "{log}");
    let url = workdir.read("url");
    let token = url.trim().rsplit('/').next().unwrap();
    for file in
        std::fs::read_dir(workdir.path(run)).unwrap().map(|entry| entry.unwrap().path()).filter(|it| it.is_file())
    {
        let mut bytes = Vec::new();
        std::fs::File::open(&file).unwrap().read_to_end(&mut bytes).unwrap();
        assert!(!String::from_utf8_lossy(&bytes).contains(token), "{file:?}");
    }
    assert!(!printed.contains(token), "{printed}");
    workdir.run(&format!("replay {run}"), output.status.code().unwrap(), "as before");
}

#[test]
fn a_broker_listens_where_it_is_told_also_in_the_next_process() {
    let address = SocketAddr::from(([127, 0, 0, 1], free_ports(1)));
    let options = format!("--brokers 1 --set topics.orders.replicas=1 --listen {address}");
    for _ in 0..2 {
        let mut served = Served::start(&options);
        assert_eq!(served.ready["bootstrap"], address.to_string());
        let _client = TcpStream::connect(address).unwrap();
        served.workdir.run(&format!("serve --control {options}"), 2, "b1 cannot listen at");
        served.process.kill().unwrap();
        served.process.wait().unwrap();
    }
    Workdir::new().run("serve --control --listen 127.0.0.1:65535", 2, "from 1 to 65533");
}
