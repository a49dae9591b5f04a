//! Runs another broker only if the user has named it on the command line.
//!
//! A broker file has shell commands, and the folder of a Kafka release has code. Scenarios, tokens and run folders are
//! passed around as data, so none of them may choose such a program. Only `apache-kafka` is built in.

use std::path::Path;

use report::shell_word;
use scenario::traced::APACHE_KAFKA;
use scenario::{Reading, Rejection, Scenario, code, quoted};

/// A key of `[cluster]` that names a broker.
struct BrokerKey {
    name: &'static str,
    /// The option that sets the key.
    option: &'static str,
    read: fn(&Scenario) -> Option<String>,
}

const KEYS: [BrokerKey; 2] = [
    BrokerKey { name: "broker", option: "--broker", read: Scenario::traced_broker },
    BrokerKey { name: "next_broker", option: "--next-broker", read: Scenario::next_broker },
];

impl BrokerKey {
    /// The broker that a scenario has for this key, unless it is built in.
    fn program_of(&self, scenario: &Scenario) -> Option<String> {
        (self.read)(scenario).filter(|broker| broker != APACHE_KAFKA)
    }

    fn is_set_by(&self, set: &str) -> bool {
        set.split_once('=').is_some_and(|(key, _)| key.trim().strip_prefix("cluster.") == Some(self.name))
    }
}

/// Refuses a scenario whose broker does not come from `typed_sets`, the options of the command line. The scenario must
/// have been read with these options last.
pub(crate) fn require_named(mut reading: Reading, typed_sets: &[String]) -> Result<Reading, Box<Rejection>> {
    for key in &KEYS {
        if let Some(program) = key.program_of(&reading.scenario)
            && !typed_sets.iter().any(|set| key.is_set_by(set))
        {
            let span = reading.source.text.rfind(&format!("{} =", key.name)).map_or(0..1, |at| at..at + key.name.len());
            let title = format!("`cluster.{}` names a program, which only the command line may do", key.name);
            let advice = format!("read it first, and then add {} {}", key.option, shell_word(&program));
            reading.problems.error(code::NOT_TOGETHER, span, title).note(advice);
            return Err(Box::new(Rejection { problems: reading.problems, source: reading.source }));
        }
    }
    Ok(reading)
}

/// The `--set` options with which a command may run this scenario's brokers.
pub(crate) fn sets_of(scenario: &Scenario) -> Vec<String> {
    let set = |key: &BrokerKey| Some(format!("cluster.{}={}", key.name, quoted(&key.program_of(scenario)?)));
    KEYS.iter().filter_map(set).collect()
}

/// The options with which a suggested command may run them, each preceded by a space.
pub(crate) fn options_of(scenario: &Scenario) -> String {
    let option = |key: &BrokerKey| Some(format!(" {} {}", key.option, shell_word(&shorten(key.program_of(scenario)?))));
    KEYS.iter().filter_map(option).collect()
}

/// Makes a path below the current folder relative, so that it holds in another checkout too.
fn shorten(path: String) -> String {
    let current = std::path::absolute(".").unwrap_or_default();
    let relative = Path::new(&path).strip_prefix(current).map(|rest| format!("./{}", rest.display()));
    relative.unwrap_or(path)
}
