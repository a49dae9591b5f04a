//! The user's commands that begin and end faults: their file, and their processes.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::task::Poll;
use std::time::Duration;

use crate::run::{Node, Step};
use collections::SortedMap;
use local_machine::machine::{self, Stopwatch};
use scenario::{FaultKind, Problems, Source, Support, closest, code};
use toml::Spanned;
use toml::de::DeValue;

use crate::manifest::Call;
use traced_nodes::command_file::{self, CommandFileError, TIMEOUT};

/// Whether a hooks file may have a table with this fault name.
fn takes_hook(word: &str) -> bool {
    // Of the reserved names, only `run` is not a fault of the cluster.
    let Some(kind) = FaultKind::named(word) else { return word != "run" };
    !matches!(kind.spec().traits.on_real_cluster, Support::BuiltIn | Support::HookOf(_) | Support::SimulationOnly)
}

#[derive(Clone, Debug, Default)]
pub struct Hooks {
    /// The file, and the folder in which the commands run.
    pub place: Option<(PathBuf, PathBuf)>,
    /// By the word of a fault.
    commands: SortedMap<String, Commands>,
    /// Prints the CPU seconds of all brokers so far.
    pub cpu: Option<String>,
    timeout: Option<Duration>,
}

#[derive(Clone, Debug)]
struct Commands {
    begin: String,
    end: String,
}

/// One of the two commands of a fault, for one host.
#[derive(Clone, Debug)]
pub struct HookName {
    word: String,
    host: String,
    is_end: bool,
}

impl fmt::Display for HookName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = if self.is_end { "end" } else { "begin" };
        write!(f, "`{key}` of [{}] for {}", self.word, self.host)
    }
}

/// Why a command has not succeeded.
#[derive(Debug, thiserror::Error)]
pub enum HookError {
    #[error("the hooks file has no {hook}")]
    Missing { hook: HookName },
    #[error("failed to start {hook}: {error}")]
    Start { hook: HookName, error: io::Error },
    #[error("{hook} failed with {status}; its output is in {}", log.display())]
    Failed { hook: HookName, log: PathBuf, status: ExitStatus },
    #[error("{hook} did not finish within its `timeout`; its output is in {}", log.display())]
    Timeout { hook: HookName, log: PathBuf },
}

impl Hooks {
    /// Reads a file, whose commands run in `folder`.
    pub fn read(path: &Path, folder: &Path) -> Result<Self, CommandFileError> {
        let hooks = Self::parse(&command_file::read(path)?)?;
        let whole = |path: &Path| std::path::absolute(path).unwrap_or(path.to_owned());
        Ok(Self { place: Some((whole(path), whole(folder))), ..hooks })
    }

    fn parse(source: &Source) -> Result<Self, CommandFileError> {
        command_file::parse(source, |table, problems| {
            let mut hooks = Self::default();
            for (key, value) in table {
                hooks.add(key, value, problems);
            }
            hooks
        })
    }

    fn add(&mut self, key: &Spanned<impl AsRef<str>>, value: &Spanned<DeValue<'_>>, problems: &mut Problems) {
        let name = key.get_ref().as_ref();
        let words: Vec<&str> = scenario::fault_words().filter(|word| takes_hook(word)).collect();
        let mut wrong = |why: String| _ = problems.error(code::UNKNOWN_KEY, key.span(), why);
        match (name, value.get_ref()) {
            ("cpu", DeValue::String(command)) => self.cpu = Some(command.to_string()),
            ("timeout", value) => match command_file::timeout(value) {
                Ok(timeout) => self.timeout = Some(timeout),
                Err(error) => wrong(error.to_string()),
            },
            ("cpu", _) => wrong("`cpu` must be a quoted command, placed before the first table".to_owned()),
            ("roll", _) => wrong("a `roll` uses the commands of [stop]".to_owned()),
            (word, value) if words.contains(&word) => {
                let table = value.as_table().filter(|table| table.len() == 2);
                let command = |key: &str| Some(table?.get(key)?.get_ref().as_str()?.to_owned());
                match (command("begin"), command("end")) {
                    (Some(begin), Some(end)) => {
                        self.commands.insert(word.to_owned(), Commands { begin, end });
                    }
                    _ => wrong(format!(
                        "[{word}] needs the keys `begin` and `end`, each a quoted command; `end = \"\"` does nothing"
                    )),
                }
            }
            (word, _) => {
                let meant = closest(word, &[&words[..], &["cpu", "timeout"]].concat());
                let advice = meant.map_or("tables are named after faults, like [kill]".to_owned(), |it| {
                    format!("did you mean `{it}`?")
                });
                wrong(format!("unknown key `{word}`; {advice}"));
            }
        }
    }

    pub fn words(&self) -> Vec<String> {
        self.commands.keys().cloned().collect()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new("sh");
        // Ctrl-C in the terminal must not cut a command short.
        command.args(["-c", line]).stdin(Stdio::null()).process_group(0);
        if let Some((_, folder)) = &self.place {
            command.current_dir(folder);
        }
        command
    }

    /// Starts a command. What it prints goes to the end of `log`.
    pub fn start(&self, call: &Call, is_end: bool, log: &Path) -> Result<RunningHook, HookError> {
        let hook = HookName { word: call.word.clone(), host: call.host.clone(), is_end };
        let Some(commands) = self.commands.get(&call.word) else { return Err(HookError::Missing { hook }) };
        let line = if is_end { &commands.end } else { &commands.begin };
        let start = || {
            let mut file = std::fs::OpenOptions::new().create(true).append(true).open(log)?;
            writeln!(file, "== {} {hook}", machine::now_utc())?;
            self.command(line).envs(&call.environment).stdout(file.try_clone()?).stderr(file).spawn()
        };
        let child = match start() {
            Ok(child) => child,
            Err(error) => return Err(HookError::Start { hook, error }),
        };
        let timeout = self.timeout.unwrap_or(TIMEOUT);
        Ok(RunningHook { child, hook, log: log.to_owned(), watch: Stopwatch::start(), timeout })
    }

    /// The sum of the seconds that the command `cpu` prints.
    pub fn cpu_time(&self) -> Option<Duration> {
        let output = self.command(self.cpu.as_ref()?).stderr(Stdio::null()).output().ok()?;
        if !output.status.success() {
            return None;
        }
        let mut seconds = 0.0;
        for word in String::from_utf8(output.stdout).ok()?.split_whitespace() {
            seconds += word.parse::<f64>().ok()?;
        }
        Some(Duration::from_nanos((seconds * 1e9) as u64))
    }
}

/// A command that has begun.
pub struct RunningHook {
    child: Child,
    hook: HookName,
    log: PathBuf,
    watch: Stopwatch,
    timeout: Duration,
}

impl RunningHook {
    /// Whether it has ended, and how. One that has had its time is killed.
    pub fn poll(&mut self) -> Poll<Result<(), HookError>> {
        let result = match self.child.try_wait() {
            Ok(Some(status)) if status.success() => Ok(()),
            Ok(Some(status)) => Err(HookError::Failed { hook: self.hook.clone(), log: self.log.clone(), status }),
            Ok(None) if self.watch.elapsed() < self.timeout => return Poll::Pending,
            _ => {
                let group = rustix::process::Pid::from_child(&self.child);
                _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
                drop(self.child.wait());
                Err(HookError::Timeout { hook: self.hook.clone(), log: self.log.clone() })
            }
        };
        Poll::Ready(result)
    }
}

/// The call for a step. Both of its commands get the same environment.
pub(crate) fn call_of(step: &Step) -> Call {
    let host = |node: &Node| node.address.as_ref().map(|it| it.host.to_string()).unwrap_or_default();
    let port = |node: &Node| node.address.as_ref().map(|it| it.port.to_string()).unwrap_or_default();
    let id = |node: &Node| node.id.0.to_string();
    let peers = |of: &dyn Fn(&Node) -> String| step.peers.iter().map(of).collect::<Vec<_>>().join(" ");
    let own = [
        ("FAULT", step.kind.word().to_owned()),
        ("LABEL", step.label.clone()),
        ("NODE", step.node.host.clone()),
        ("NODE_ID", id(&step.node)),
        ("HOST", host(&step.node)),
        ("PORT", port(&step.node)),
        ("PEER_IDS", peers(&id)),
        ("PEER_HOSTS", peers(&host)),
    ];
    let mut environment = BTreeMap::new();
    for (key, value) in &step.arguments {
        environment.insert(format!("WAVETANK_{}", key.to_uppercase()), value.clone());
    }
    for (name, value) in own {
        environment.insert(format!("WAVETANK_{name}"), value);
    }
    Call { word: step.kind.word().to_owned(), host: step.node.host.clone(), environment }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Hooks, CommandFileError> {
        Hooks::parse(&Source { path: "hooks.toml".to_owned(), text: text.to_owned(), sets_from: text.len() })
    }

    const GOOD: &str = "timeout = \"5s\"\n[kill]\nbegin = \"a --password hunter2\"\nend = \"b\"\n";

    #[test]
    fn mistakes_have_a_place_and_a_suggestion_but_no_command() {
        assert_eq!(parse(GOOD).unwrap().words(), ["kill"]);
        assert_eq!(
            parse(&GOOD.replace("kill", "kil")).unwrap_err().to_string(),
            "hooks.toml:2:2: unknown key `kil`; did you mean `kill`?"
        );
        assert!(parse(&GOOD.replace("end", "undo")).unwrap_err().to_string().contains("`begin` and `end`"));
    }

    #[test]
    fn no_damage_of_a_file_shows_its_commands() {
        for at in 0..GOOD.len() {
            for other in ["", "\"", "\n", "=", "[", "é", "."] {
                let text = format!("{}{other}{}", &GOOD[..at], &GOOD[at + 1..]);
                assert!(parse(&text).err().is_none_or(|error| !error.to_string().contains("hunter2")), "{text}");
            }
        }
    }

    #[test]
    fn the_examples_are_good() {
        for name in ["apache-kafka", "docker", "kubernetes", "systemd"] {
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../../examples/hooks/{name}.toml"));
            assert!(Hooks::read(&path, Path::new(".")).unwrap().words().contains(&"kill".to_owned()));
        }
    }
}
