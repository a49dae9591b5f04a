//! What a program was seen to do, and the scenario that gives it what it needs.

use std::collections::BTreeSet;

use report::{Activity, Commits, GroupProtocol, GroupUsed};
use scenario::{Allow, Owed, quoted};
use search::plan::valid;

/// The seconds before the first fault; and those for a program that has not begun its work by then.
const WARMUP_S: u64 = 2;
const LONG_WARMUP_S: u64 = 20;
/// Of more topics only so many get a load.
const LOADS_MAX: usize = 16;

#[derive(Default)]
pub struct ProgramActivity {
    pub activity: Activity,
    /// The topics that exist from the beginning.
    topics: BTreeSet<String>,
    needs: Needs,
}

/// What changes the course of a calm run.
#[derive(Clone, Default, PartialEq, Eq)]
struct Needs {
    /// The topics that a load writes to.
    inputs: BTreeSet<String>,
    is_slow: bool,
    /// Whether it ends by itself with the code 0.
    is_job: bool,
}

/// Whether a name can stand in a fault as it is. Those of topics always can.
pub fn is_plain(name: &str) -> bool {
    (1..250).contains(&name.len()) && name.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it))
}

impl ProgramActivity {
    /// Adds what a calm run has shown. Returns whether the program would do more in another one.
    pub fn add(&mut self, activity: Activity) -> bool {
        let before = self.needs.clone();
        let is_ours =
            |topic: &&String| is_plain(topic) && !topic.starts_with("__") && !activity.created.contains(topic);
        let written: Vec<&String> = activity.writes.iter().map(|it| &it.topic).filter(is_ours).collect();
        let assigned = activity.groups.iter().flat_map(|group| &group.topics);
        // A consumer does not create the topic that it waits for.
        let read = activity.reads.iter().map(|it| &it.topic).chain(assigned).chain(&activity.missing).filter(is_ours);
        self.topics.extend(read.clone().chain(written.clone()).cloned());
        self.needs.is_job = !activity.exits.is_empty() && activity.exits.iter().all(|exit| exit.is_success);
        let is_idle = activity.writes.is_empty() && activity.reads.is_empty() && activity.missing.is_empty();
        // A program that has not got to its work still needs what it has asked for.
        if !is_idle {
            self.needs.inputs = read.filter(|topic| !written.contains(topic)).cloned().collect();
        }
        self.needs.is_slow |= activity.requests > 0 && is_idle && activity.exits.is_empty();
        self.activity = activity;
        self.needs != before
    }

    pub const fn is_job(&self) -> bool {
        self.needs.is_job
    }

    /// The group in which its instances share partitions.
    pub fn group(&self) -> Option<&GroupUsed> {
        self.activity.groups.iter().find(|it| matches!(it.protocol, GroupProtocol::Classic | GroupProtocol::Consumer))
    }

    /// The broker that leads one of these partitions. A scenario cannot name a topic that the program creates.
    pub fn leader(&self, topic: &str, partitions: &[i32]) -> String {
        match partitions.first() {
            Some(partition) if self.topics.contains(topic) => format!("leader({topic}/{partition})"),
            _ => "b1".to_owned(),
        }
    }

    /// What it does, each in a line.
    pub fn sentences(&self) -> Vec<String> {
        let Activity { writes, reads, groups, .. } = &self.activity;
        let writes = writes.iter().map(|it| {
            let acks = if it.acks < 0 { "all".to_owned() } else { it.acks.to_string() };
            let how = match (it.is_transactional, it.is_idempotent) {
                (true, _) => "in transactions",
                (_, true) => "idempotent",
                _ => "not idempotent",
            };
            format!("writes {}: {} records, acks={acks}, {how}", it.topic.escape_debug(), it.records)
        });
        let reads = reads.iter().map(|it| format!("reads {}: {} records", it.topic.escape_debug(), it.records));
        let groups = groups.iter().map(|it| {
            let commits = match it.commits {
                Commits::Never => "never commits",
                Commits::InTransactions => "commits in transactions",
                _ => "commits offsets",
            };
            let session = (it.session_ms > 0).then(|| format!(", session {} ms", it.session_ms));
            format!("is in the group {}: {commits}{}", it.name.escape_debug(), session.unwrap_or_default())
        });
        let job =
            self.is_job().then(|| "is a job: it ends with code 0, and is started again to meet the faults".to_owned());
        writes.chain(reads).chain(groups).chain(job).collect()
    }

    /// Keys of `[program.app]` with which more could be judged, each with what it tells.
    pub fn hints(&self) -> Vec<(String, &'static str)> {
        let output = self.activity.writes.iter().map(|it| &it.topic).find(|topic| self.topics.contains(*topic));
        match (self.needs.inputs.first(), output) {
            (Some(from), Some(to)) => vec![(
                format!(r#"copies = {{ from = "{from}", to = "{to}", match = "key" }}"#),
                "if it writes a record for each that it reads; `match` is what they have in common",
            )],
            (Some(_), None) => {
                vec![(
                    r"says = { done = 'done (\S+)' }".to_owned(),
                    "if it prints the key of each record that it has handled",
                )]
            }
            (None, Some(_)) => vec![(
                r"says = { accepted = 'accepted (\S+)' }".to_owned(),
                "if it prints the key of each record that it takes for stored",
            )],
            (None, None) => Vec::new(),
        }
    }

    /// The text of a scenario whose phase `test` has these faults and takes so many seconds.
    pub fn scenario(&self, name: &str, about: &str, instances: u32, faults: &[String], seconds: u64) -> String {
        let mut text = format!(
            r#"# Made by `simctl test -- COMMAND`, which replaces this file. Copy it before you change it.
schema = 2
name   = "{name}"
about  = {}

[cluster]
brokers = 3
timers  = "fast"
config  = {{ "min.insync.replicas" = 2, "num.partitions" = 3, "default.replication.factor" = 3 }}
"#,
            quoted(about)
        );
        text.extend(self.topics.iter().map(|topic| format!("\n[topics.\"{topic}\"]\n")));
        for (number, topic) in (1..).zip(&self.needs.inputs).take(LOADS_MAX) {
            text += &format!(
                r#"
[load.input{number}]
produce = "{topic}"
rate    = "25/s"
keys    = "seq"
value   = '{{"id": {{id}}}}'  # or "file:records.jsonl", with a value in each line
"#
            );
        }
        text += &format!("\n[program.app]\ninstances = {instances}\n");
        text.extend(self.hints().iter().map(|(key, when)| format!("# Add this {when}:\n# {key}\n")));
        let warmup = if self.needs.is_slow { LONG_WARMUP_S } else { WARMUP_S };
        text += &format!(
            r#"
[timeline]
phases = [{{ name = "warmup", for = "{warmup}s" }}, {{ name = "test", for = "{seconds}s" }}]
faults = [
{}]

[expect]
safety = "all"
"#,
            faults.iter().map(|fault| format!("  {{ {fault} }},\n")).collect::<String>()
        );
        let mut allowed = Vec::new();
        if self.is_job() {
            allowed.push(Allow { what: "stalled".to_owned(), why: "a job may have nothing left to do".to_owned() });
        }
        // The command leaves out a case in which no fault has an effect.
        for fault in valid(&text).map_or_else(Vec::new, |scenario| scenario.faults) {
            allowed.push(Owed::Effect(&fault.label).allowance("it was chosen without knowing the program's pace"));
        }
        if !allowed.is_empty() {
            text += "allow  = [\n";
            for Allow { what, why } in allowed {
                text += &format!("  {{ what = {}, why = {} }},\n", quoted(&what), quoted(&why));
            }
            text += "]\n";
        }
        text
    }
}
