//! The user's commands that begin and end faults: their file, and their processes.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::run::{Node, Step};
use computer::machine::{self, Stopwatch};
use scenario::{Problems, Source, closest, code};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::manifest::Call;

/// How long a command may take unless the file says otherwise.
const TIMEOUT: Duration = Duration::from_secs(120);

/// A larger file is none of hooks.
const SIZE_MAX: u64 = 1 << 20;

/// The words that no hook can stand for: they are the run's own business, or need the simulation.
const NOT_FOR_HOOKS: &[&str] = &["heal", "rest", "run", "roll", "crash_at", "twin", "force_error", "upgrade_feature"];

#[derive(Clone, Debug, Default)]
pub struct Hooks {
    /// The file, and the folder in which the commands run.
    pub place: Option<(PathBuf, PathBuf)>,
    /// By the word of a fault: `begin` and `end`.
    commands: BTreeMap<String, [String; 2]>,
    /// Prints the CPU seconds of all brokers so far.
    pub cpu: Option<String>,
    timeout: Option<Duration>,
}

impl Hooks {
    /// Reads a file. `Err` has its mistakes, without their lines, which may have secrets.
    #[expect(clippy::disallowed_types, reason = "the command line reads its own files")]
    pub fn read(path: &Path, folder: &Path) -> Result<Self, String> {
        let name = path.display().to_string();
        let mut bytes = Vec::new();
        let read = std::fs::File::open(path).and_then(|file| file.take(SIZE_MAX).read_to_end(&mut bytes));
        if read.map_err(|error| format!("failed to read {name}: {error}"))? as u64 == SIZE_MAX {
            return Err(format!("{name} has more than 1MiB; a file of hooks has a few commands"));
        }
        let text = problem::decode(&bytes).map_err(|why| format!("{name}: {why}"))?.text;
        let hooks = Self::parse(&Source { path: name, sets_from: text.len(), text })?;
        let whole = |path: &Path| std::path::absolute(path).unwrap_or(path.to_owned());
        Ok(Self { place: Some((whole(path), whole(folder))), ..hooks })
    }

    fn parse(source: &Source) -> Result<Self, String> {
        let mut problems = Problems::default();
        let mut hooks = Self::default();
        match DeTable::parse(&source.text) {
            Ok(table) => table.get_ref().iter().for_each(|(key, value)| hooks.add(key, value, &mut problems)),
            Err(error) => _ = problems.error(code::SYNTAX, error.span().unwrap_or(0..0), error.message()),
        }
        problems.sort();
        let lines = problems.list.iter().map(|problem| {
            let (line, column) = source.line_and_column(problem.place.as_ref().map_or(0, |place| place.start()));
            format!("{}:{line}:{column}: {}", source.path, problem.title)
        });
        if problems.has_errors() { Err(lines.collect::<Vec<_>>().join("\n       ")) } else { Ok(hooks) }
    }

    fn add(&mut self, key: &Spanned<impl AsRef<str>>, value: &Spanned<DeValue<'_>>, problems: &mut Problems) {
        let name = key.get_ref().as_ref();
        let words: Vec<&str> = scenario::fault_words().filter(|word| !NOT_FOR_HOOKS.contains(word)).collect();
        let mut wrong = |why: String| _ = problems.error(code::UNKNOWN_KEY, key.span(), why);
        match (name, value.get_ref()) {
            ("cpu", DeValue::String(command)) => self.cpu = Some(command.to_string()),
            ("timeout", value) => match value.as_str().map(scenario::units::duration) {
                Some(Ok(nanos @ 1..)) => self.timeout = Some(Duration::from_nanos(nanos)),
                _ => wrong("`timeout` is a time, like \"2min\"".to_owned()),
            },
            ("cpu", _) => wrong("`cpu` is a command in quotes, and stands before the first table".to_owned()),
            ("roll", _) => wrong("a `roll` uses the commands of [stop]".to_owned()),
            (word, value) if words.contains(&word) => {
                let table = value.as_table().filter(|table| table.len() == 2);
                let command = |key: &str| Some(table?.get(key)?.get_ref().as_str()?.to_owned());
                match command("begin").zip(command("end")) {
                    Some(both) => drop(self.commands.insert(word.to_owned(), both.into())),
                    None => wrong(format!(
                        "[{word}] has two keys, `begin` and `end`, each a command in quotes; `end = \"\"` does nothing"
                    )),
                }
            }
            (word, _) => {
                let meant = closest(word, &[&words[..], &["cpu", "timeout"]].concat());
                let advice = meant.map_or("tables have the words of faults, like [kill]".to_owned(), |it| {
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
        self.place.iter().for_each(|(_, folder)| _ = command.current_dir(folder));
        command
    }

    /// Starts a command. What it prints goes to the end of `log`.
    pub fn start(&self, call: &Call, is_end: bool, log: &Path) -> Result<Running, String> {
        let what = format!("`{}` of [{}] for {}", ["begin", "end"][usize::from(is_end)], call.word, call.host);
        let line = &self.commands.get(&call.word).ok_or(format!("there is no {what} in the file of hooks"))?
            [usize::from(is_end)];
        let start = || {
            let mut file = std::fs::OpenOptions::new().create(true).append(true).open(log)?;
            writeln!(file, "== {} {what}", machine::now_utc())?;
            self.command(line).envs(&call.environment).stdout(file.try_clone()?).stderr(file).spawn()
        };
        let child = start().map_err(|error| format!("failed to start {what}: {error}"))?;
        let what = format!("{what}, whose output is in {},", log.display());
        Ok(Running { child, what, watch: Stopwatch::start(), timeout: self.timeout.unwrap_or(TIMEOUT) })
    }

    /// What the command `cpu` prints, in ns: the sum of its numbers.
    pub fn cpu_ns(&self) -> Option<u64> {
        let output = self.command(self.cpu.as_ref()?).stderr(Stdio::null()).output().ok()?;
        let text = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
        let seconds: Option<f64> = text.split_whitespace().map(|word| word.parse::<f64>().ok()).sum();
        Some((seconds? * 1e9) as u64)
    }
}

/// A command that has begun.
pub struct Running {
    child: Child,
    what: String,
    watch: Stopwatch,
    timeout: Duration,
}

impl Running {
    /// `None` while it runs.
    pub fn result(&mut self) -> Option<Result<(), String>> {
        Some(match self.child.try_wait() {
            Ok(Some(status)) if status.success() => Ok(()),
            Ok(Some(status)) => Err(format!("{} has failed with {status}", self.what)),
            Ok(None) if self.watch.elapsed() < self.timeout => return None,
            _ => {
                let group = rustix::process::Pid::from_child(&self.child);
                _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
                drop(self.child.wait());
                Err(format!("{} has not ended within its `timeout`", self.what))
            }
        })
    }
}

/// The call for a step. Both of its commands get the same environment.
pub fn call_of(step: &Step) -> Call {
    let host = |node: &Node| node.address.as_ref().map(|it| it.host.to_string()).unwrap_or_default();
    let port = |node: &Node| node.address.as_ref().map(|it| it.port.to_string()).unwrap_or_default();
    let id = |node: &Node| node.id.0.to_string();
    let peers = |of: &dyn Fn(&Node) -> String| step.peers.iter().map(of).collect::<Vec<_>>().join(" ");
    let own = [
        ("FAULT", step.word.to_owned()),
        ("LABEL", step.label.clone()),
        ("NODE", step.node.host.clone()),
        ("NODE_ID", id(&step.node)),
        ("HOST", host(&step.node)),
        ("PORT", port(&step.node)),
        ("PEER_IDS", peers(&id)),
        ("PEER_HOSTS", peers(&host)),
    ];
    let arguments =
        step.arguments.iter().map(|(key, value)| (format!("WAVETANK_{}", key.to_uppercase()), value.clone()));
    let environment = arguments.chain(own.map(|(name, value)| (format!("WAVETANK_{name}"), value))).collect();
    Call { word: step.word.to_owned(), host: step.node.host.clone(), environment }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Hooks, String> {
        Hooks::parse(&Source { path: "hooks.toml".to_owned(), text: text.to_owned(), sets_from: text.len() })
    }

    const GOOD: &str = "timeout = \"5s\"\n[kill]\nbegin = \"a --password hunter2\"\nend = \"b\"\n";

    #[test]
    fn mistakes_have_a_place_and_a_suggestion_but_no_command() {
        assert_eq!(parse(GOOD).unwrap().words(), ["kill"]);
        assert_eq!(
            parse(&GOOD.replace("kill", "kil")).unwrap_err(),
            "hooks.toml:2:2: unknown key `kil`; did you mean `kill`?"
        );
        assert!(parse(&GOOD.replace("end", "undo")).unwrap_err().contains("`begin` and `end`"));
    }

    #[test]
    fn no_damage_of_a_file_shows_its_commands() {
        for at in 0..GOOD.len() {
            for other in ["", "\"", "\n", "=", "[", "é", "."] {
                let text = format!("{}{other}{}", &GOOD[..at], &GOOD[at + 1..]);
                assert!(parse(&text).err().is_none_or(|why| !why.contains("hunter2")), "{text}");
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
