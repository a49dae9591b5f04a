//! `simctl ctl`: sends one request to a control port.

#![expect(clippy::disallowed_types, reason = "the command line talks to another process")]

mod status;

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpStream};

use clap::{Args, Subcommand};
use computer::exit::{UNFIT, USAGE};
use gateway::control::port::VARIABLE;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use report::Verdict;
use serde_json::{Map, Value, json};

use crate::shared::terminal::Terminal;

/// `simctl ctl`.
#[derive(Args, Debug)]
#[command(after_help = "Any other command is a fault, with the keys that it has in a scenario as options.

Examples:
  simctl ctl kill 'leader(orders/0)' --restart-after 5s
  simctl ctl wait 'leader_changed(orders/0)' --since kill
  simctl ctl slow_link 'app-1 | b2' --latency 200ms --label slow
  simctl ctl heal slow

Exit codes: 0 done; 2 a mistake in the request; 4 refused, or no event in time; 6 no response.
`verdict` ends with the code of the verdict.")]
pub struct CtlArguments {
    /// The URL that `serve --control` prints [default: $WAVETANK_CONTROL]
    #[arg(long, global = true, value_name = "URL")]
    pub control: Option<String>,
    /// Print the response as JSON
    #[arg(long, global = true)]
    pub json: bool,
    #[command(subcommand)]
    pub command: CtlCommand,
}

#[derive(Subcommand, Debug)]
pub enum CtlCommand {
    /// Show hosts, partitions, groups and faults
    Status,
    /// Print how often a fault has had an effect
    Hits {
        /// The label of the fault
        label: String,
    },
    /// End a fault
    Heal {
        /// Its label, a link, or `all`
        label: String,
    },
    /// Wait for an event, and print it
    Wait {
        /// An event that `on` takes, like `leader_changed(orders/0)`; or `whole`, or `phases_ended`
        event: String,
        /// Count events from the beginning of this fault on, also those that are over
        #[arg(long, value_name = "LABEL", conflicts_with = "after")]
        since: Option<String>,
        /// Count the events after the one with this number
        #[arg(long, value_name = "N")]
        after: Option<u64>,
        /// Give up after this time
        #[arg(long, value_name = "TIME", default_value = "60s")]
        timeout: String,
    },
    /// Print bootstrap.servers of the client host NAME-1, which is added if it is new
    Client {
        /// Its name
        name: String,
    },
    /// Print events as they happen
    Watch {
        /// Begin after the event with this number [default: the last one]
        #[arg(long, value_name = "N")]
        after: Option<u64>,
    },
    /// Heal everything, judge the run, and end the cluster
    Verdict,
    /// Print the run so far as a scenario
    Export,
    #[command(external_subcommand)]
    Fault(Vec<String>),
}

/// The most bytes of a response's head.
const HEAD_MAX: u64 = 8 * 1024;

/// Why a command has failed, with its exit code.
struct Failure(u8, String);

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self(UNFIT, format!("no response from the control port ({error}): does `simctl serve --control` still run?"))
    }
}

/// A control port.
struct Remote {
    port: u16,
    token: String,
}

/// Runs the command.
pub fn ctl(arguments: &CtlArguments, terminal: &mut Terminal) -> io::Result<u8> {
    let mut printed = Ok(());
    let done = carry_out(arguments, &mut |text| {
        printed = terminal.print(text);
        printed.is_ok()
    });
    printed?;
    Ok(done.unwrap_or_else(|Failure(code, why)| {
        let why = why.replace(|letter: char| letter.is_control() && letter != '\n', "\u{fffd}");
        // The errors of the scenario's reader come with their heading.
        terminal.error(&if why.starts_with("error") { why } else { format!("error: {why}") });
        code
    }))
}

/// `print` returns whether it has worked.
fn carry_out(arguments: &CtlArguments, print: &mut dyn FnMut(&str) -> bool) -> Result<u8, Failure> {
    let url = arguments.control.clone().or_else(|| std::env::var_os(VARIABLE)?.into_string().ok());
    let remote = Remote::at(url.as_deref())?;
    let of_fault = |label: &str| format!("faults/{}", utf8_percent_encode(label, NON_ALPHANUMERIC));
    let text = |value: &Value, show: fn(&Value) -> String| if arguments.json { value.to_string() } else { show(value) };
    let (response, show): (Value, fn(&Value) -> String) = match &arguments.command {
        CtlCommand::Status => (remote.json("GET", "cluster", None)?, status::cluster),
        CtlCommand::Fault(words) => (remote.json("POST", "faults", Some(fault(words)?))?, status::fault),
        CtlCommand::Hits { label } => (remote.json("GET", &of_fault(label), None)?, |it| it["hits"].to_string()),
        CtlCommand::Heal { label } => (remote.json("DELETE", &of_fault(label), None)?, status::fault),
        CtlCommand::Wait { event, since, after, timeout } => {
            let since = after.map_or_else(|| json!(since), Value::from);
            let body = json!({ "event": event, "since": since, "timeout": timeout });
            (remote.json("POST", "wait", Some(body))?, status::event)
        }
        CtlCommand::Client { name } => {
            (remote.json("POST", "clients", Some(json!({ "name": name })))?, |it| status::plain(&it["bootstrap"]))
        }
        CtlCommand::Verdict => {
            (remote.json("POST", "verdict", None)?, |it| it["summary"].as_str().unwrap_or_default().to_owned())
        }
        CtlCommand::Export => {
            print(&io::read_to_string(remote.send("GET", "scenario", None)?)?);
            return Ok(0);
        }
        CtlCommand::Watch { after } => {
            let now = || remote.json("GET", "cluster", None).map(|mut status| status["last_event"].take());
            let after = after.map_or_else(now, |after| Ok(after.into()))?;
            for line in remote.send("GET", &format!("events?since={after}"), None)?.lines() {
                if !print(&text(&serde_json::from_str(&line?).map_err(io::Error::from)?, status::event)) {
                    break;
                }
            }
            return Ok(0);
        }
    };
    print(&text(&response, show));
    Ok(response["exit_code"].as_u64().and_then(|code| u8::try_from(code).ok()).unwrap_or(0))
}

/// A fault as JSON, from words like `kill b1 b2 --restart-after 5s`.
fn fault(words: &[String]) -> Result<Value, Failure> {
    let mut keys: Vec<(String, Vec<&str>)> = Vec::new();
    for word in words {
        match (word.strip_prefix("--"), keys.last_mut()) {
            (None, Some((_, values))) => values.push(word),
            (option, _) => {
                let mut parts = option.unwrap_or(word).splitn(2, '=');
                keys.push((parts.next().unwrap_or_default().replace('-', "_"), parts.collect()));
            }
        }
    }
    let mut fields = Map::new();
    for (index, (key, values)) in keys.into_iter().enumerate() {
        let is_text = index == 0 || key == "label";
        let value = match values[..] {
            _ if index > 0 && ["json", "control", "help"].contains(&key.as_str()) => {
                return Err(Failure(USAGE, format!("--{key} must stand before the fault")));
            }
            [] => Value::Bool(true),
            [one] => serde_json::from_str(one).ok().filter(|_| !is_text).unwrap_or_else(|| one.into()),
            _ => values.into(),
        };
        if fields.insert(key.clone(), value).is_some() {
            return Err(Failure(USAGE, format!("`{key}` is given twice")));
        }
    }
    Ok(fields.into())
}

impl Remote {
    fn at(url: Option<&str>) -> Result<Self, Failure> {
        let rest =
            url.and_then(|url| url.strip_prefix("http://127.0.0.1:").or_else(|| url.strip_prefix("http://localhost:")));
        let remote = rest.and_then(|rest| rest.trim_end_matches('/').split_once('/')).and_then(|(port, token)| {
            let is_token = token.bytes().all(|byte| byte.is_ascii_alphanumeric());
            Some(Self { port: port.parse().ok().filter(|_| is_token)?, token: token.to_owned() })
        });
        let what = "the URL that `simctl serve --control` has printed, like http://127.0.0.1:40123/TOKEN";
        remote.ok_or_else(|| Failure(USAGE, format!("{VARIABLE} or --control must be {what}")))
    }

    fn json(&self, method: &str, path: &str, body: Option<Value>) -> Result<Value, Failure> {
        Ok(serde_json::from_reader(self.send(method, path, body)?).map_err(io::Error::from)?)
    }

    /// Returns the body of the response.
    fn send(&self, method: &str, path: &str, body: Option<Value>) -> Result<impl BufRead + use<>, Failure> {
        let Self { port, token } = self;
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, *port))?;
        let headers = format!("Host: 127.0.0.1:{port}\r\nContent-Length: {}\r\n", body.len());
        stream.write_all(format!("{method} /{token}/v1/{path} HTTP/1.1\r\n{headers}\r\n{body}").as_bytes())?;
        let mut reader = BufReader::new(stream);
        let mut head = Vec::new();
        let mut limited = reader.by_ref().take(HEAD_MAX);
        while !head.ends_with(b"\r\n\r\n") && limited.read_until(b'\n', &mut head)? > 0 {}
        let mut headers = [httparse::EMPTY_HEADER; 32];
        let mut response = httparse::Response::new(&mut headers);
        response.parse(&head).map_err(io::Error::other)?;
        let code = match response.code.ok_or_else(|| io::Error::from(io::ErrorKind::UnexpectedEof))? {
            200 => return Ok(reader),
            409 | 410 | 504 => Verdict::Inconclusive.exit_code(),
            _ => USAGE,
        };
        let body = io::read_to_string(reader)?;
        let error = serde_json::from_str::<Value>(&body).ok().and_then(|it| Some(it["error"].as_str()?.to_owned()));
        Err(Failure(code, error.unwrap_or(body)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_become_the_keys_of_a_fault() {
        let read = |line: &str| fault(&line.split(' ').map(str::to_owned).collect::<Vec<_>>()).map_err(|it| it.1);
        let kill = json!({ "kill": ["b1", "b2"], "restart_after": "5s", "label": "7" });
        assert_eq!(read("kill b1 b2 --restart-after=5s --label 7"), Ok(kill));
        let other = json!({ "clock_drift": "b1", "ppm": -5, "within_budget": true });
        assert_eq!(read("clock-drift b1 --ppm -5 --within-budget"), Ok(other));
        assert_eq!(read("kill b1 --for 1s --for 2s"), Err("`for` is given twice".to_owned()));
    }
}
