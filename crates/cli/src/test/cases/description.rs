//! Infers from runs without faults what a program needs and does, and describes that as a scenario file and in
//! sentences.

use collections::{SortedMap, SortedSet};
use protocol::run_time::{MILLISECOND, SECOND};
use report::measure::Window;
use report::{Activity, Commits, CopiesSeen, TopicUsed, duration};
use scenario::{Guarantee, Identity, Program, quoted, toml_key};

/// At most this many input topics get a producer workload.
const LOADS_MAX: usize = 16;
/// The input rate in records per second, unless the program turns out to be too slow for it.
const RATE: f64 = 25.0;

/// What is known about the program so far.
#[derive(Default)]
pub struct Description {
    /// The topics that the scenario declares. The value has the topic's settings if the program created the topic.
    topics: SortedMap<String, Option<TopicUsed>>,
    needs: Needs,
    /// A lower input rate in records per second, for a program that fell behind.
    rate: Option<f64>,
    /// The lines of `[program.app]` that say which topic the program copies to which.
    copies: Vec<String>,
    never_commits: bool,
    /// Whether the command line guarantees `order`, which can only be checked among records with the same key.
    needs_order: bool,
    /// Whether the input records must reuse a few keys, so that their order can be checked.
    repeats_keys: bool,
    /// A topic that the program writes to and did not create.
    output: Option<String>,
}

/// The facts that change how a run without faults goes. If a run changes them, another run is needed.
#[derive(Clone, Default, PartialEq, Eq)]
struct Needs {
    /// The topics that need a producer workload, because the program reads them.
    inputs: SortedSet<String>,
    /// The topics that the program requested, but that did not exist.
    missed: SortedSet<String>,
    /// Whether the program exits by itself with code 0.
    is_job: bool,
    /// Whether the program consumes without a group. Its progress is then checked only if the file says how.
    has_no_group: bool,
}

impl Description {
    /// `sets` are the values of `--set`.
    pub fn new(sets: &[String]) -> Self {
        let mut promises = sets.iter().filter_map(|set| set.strip_prefix("program.app.promise"));
        let needs_order = promises.any(|list| list.contains(Guarantee::Order.word()));
        let has_match = sets.iter().any(|set| set.starts_with("program.app.effects"));
        Self { needs_order, repeats_keys: needs_order && has_match, ..Self::default() }
    }

    /// Adds what a run without faults has shown. Returns whether the program may get further in another run.
    pub fn learn(&mut self, activity: &Activity, phases: &[Window]) -> bool {
        let before = self.needs.clone();
        let inputs = inputs(activity);
        // Keep the earlier inputs until the program reads or writes something, because it may still be waiting for
        // them.
        if !activity.reads.is_empty() || !activity.writes.is_empty() {
            self.needs.inputs.clear();
        }
        self.needs.inputs.extend(inputs);
        self.needs.missed.extend(activity.missing.iter().filter(|topic| is_declarable(topic)).cloned());
        self.needs.is_job = activity.is_job();
        self.needs.has_no_group =
            !self.needs.inputs.is_empty() && !activity.reads.is_empty() && activity.groups.is_empty();

        let commits = activity.groups.iter().map(|group| group.commits).max();
        self.never_commits = commits == Some(Commits::Never)
            && self.needs.inputs == before.inputs
            && activity.exits.is_empty()
            && activity.reads.iter().any(|read| read.records > 0);

        // A run whose scenario already declares `copies` does not detect them again, so keep the earlier result.
        if let Some(seen) = &activity.copies {
            self.repeats_keys = self.needs_order && seen.in_input != Identity::Key.to_string();
            self.copies = copies(activity);
        }
        self.rate = slow_rate(activity, phases).map(|rate| rate / self.needs.inputs.len().max(1) as f64).or(self.rate);

        let written = activity.writes.iter().map(|it| &it.topic).filter(|topic| !activity.created.contains(topic));
        self.output = written.clone().find(|topic| is_declarable(topic)).cloned();
        let copied = activity.copies.iter().flat_map(|copies| copies.also_to.iter().chain([&copies.to]));
        for topic in written.chain(copied).chain(&self.needs.inputs).chain(&activity.missing) {
            let created = activity.topics.iter().find(|it| it.topic == *topic && activity.created.contains(topic));
            if is_declarable(topic) {
                self.topics.entry(topic.clone()).or_insert(created.cloned());
            }
        }

        self.needs != before
    }

    /// The text of the scenario file that describes the program.
    pub fn text(&self) -> String {
        let mut text =
            "# Describes the program under test. Edit this file, then run: simctl test FILE -- COMMAND\n\n".to_owned();
        text += &self.program();
        for (topic, created) in &self.topics {
            text += &format!("\n[topics.{}]\n", toml_key(topic));
            if let Some(TopicUsed { partitions, is_compacted, .. }) = created {
                text += &format!("partitions = {partitions}\n");
                if *is_compacted {
                    text += "config     = { \"cleanup.policy\" = \"compact\" }\n";
                }
            }
        }

        let rate = self
            .rate
            .map_or(format!("\"{RATE}/s\""), |rate| format!("\"{rate:.2}/s\"  # half of the program's observed rate"));
        let keys =
            if self.repeats_keys { r#""uniform(10)""# } else { r#""seq"  # checking `order` needs "uniform(10)""# };
        for (number, topic) in (1..).zip(&self.needs.inputs).take(LOADS_MAX) {
            text += &format!(
                r#"
[load.input{number}]
produce = "{topic}"
rate    = {rate}
keys    = {keys}
ids     = "per-run"
value   = '{{"id": {{id}}}}'  # any text, or "file:records.jsonl" with a value in each line
# avro  = {{ schema = "file:order.avsc", id = 1 }}  # sends that JSON as Avro, with the framing of a schema registry
"#
            );
        }

        if self.needs.inputs.is_empty() {
            text += "\n# [topics.input]\n# [load.input]\n# produce = \"input\"\n# rate    = \"25/s\"\n# value   = '{\"id\": {id}}'\n";
        }
        if self.needs.is_job {
            text + "\n[expect]\nallow = [{ what = \"stalled\", why = \"a job may have nothing left to do\" }]\n"
        } else {
            text + "\n[expect]\n# allow = [{ what = \"crashed\", why = \"it exits on errors and is restarted\" }]\n"
        }
    }

    /// The table `[program.app]`, with commented examples for the keys that could not be inferred.
    fn program(&self) -> String {
        let mut lines = vec![
            "[program.app]".to_owned(),
            r#"folder  = "own"  # files that it creates belong to the run; or "shared""#.to_owned(),
            r#"startup = "2m""#.to_owned(),
            r#"# env   = { BROKERS = "{bootstrap}", STATE = "{dir}/{instance}" }"#.to_owned(),
        ];
        if self.needs.has_no_group {
            lines.push(r#"offsets = "elsewhere""#.to_owned());
        } else if self.never_commits {
            lines.push(
                r#"offsets = "elsewhere"  # it never committed; remove this if it rejected the records"#.to_owned(),
            );
        }
        if !self.copies.is_empty() {
            lines.extend_from_slice(&self.copies);
        } else if let Some(from) = self.needs.inputs.first() {
            lines.push("# Choose the line that says where the effects are. See docs/guides/effects.md.".to_owned());
            if let Some(to) = &self.output {
                lines.push(format!(r#"# copies = {{ from = "{from}", to = "{to}", match = "key" }}"#));
            }
            lines.extend(external_examples("effects", from, "calls {endpoint}"));
            lines.push(r"# says  = { done = 'done (\S+)' }  # if it prints the key of each handled record".to_owned());
            lines.push("# progress_only = true  # if it only has to keep consuming".to_owned());
        } else {
            if self.output.is_none() {
                lines.extend(external_examples("effects", "input", "calls {endpoint}"));
            }
            lines.extend(external_examples("inputs", self.output.as_deref().unwrap_or("output"), "listens on {port}"));
            lines.push(
                r"# says  = { accepted = 'stored (\S+)' }  # if it prints the key of each stored record".to_owned(),
            );
        }
        lines.join("\n") + "\n"
    }
}

/// Commented-out example lines for the key `inputs` or `effects`.
fn external_examples(key: &str, topic: &str, http_use: &str) -> [String; 2] {
    let start = format!(r#"# {key} = {{ topic = "{topic}", match = "json:/id""#);
    [
        format!(r#"{start}, rows = "rows" }}  # --program rows=COMMAND prints the id of each row"#),
        format!(r#"{start}, http = "/" }}  # if it {http_use}, a placeholder for `env`"#),
    ]
}

/// The lines of `[program.app]` for a program that was seen to copy records between topics. A program that commits its
/// offsets in transactions is expected to guarantee exactly-once.
pub fn copies(activity: &Activity) -> Vec<String> {
    let Some(CopiesSeen { from, to, also_to, in_input, in_output, filters, .. }) = &activity.copies else {
        return Vec::new();
    };
    let topics = Vec::from_iter([to].into_iter().chain(also_to).map(|topic| quoted(topic))).join(", ");
    let to = if also_to.is_empty() { topics } else { format!("[{topics}]") };
    let moved = if in_input == in_output { String::new() } else { format!(", as = {}", quoted(in_output)) };
    let is_exact = activity.groups.iter().any(|group| group.commits == Commits::InTransactions);
    let guarantee = if is_exact { Guarantee::ExactlyOnce } else { Guarantee::AtLeastOnce };
    vec![
        format!(r#"copies  = {{ from = "{from}", to = {to}, match = {}{moved} }}"#, quoted(in_input)),
        format!(r#"promise = ["{}"]"#, guarantee.word()),
        format!("filters = {filters}"),
    ]
}

/// Whether a scenario may declare this topic: its name is valid, and it is not an internal topic.
fn is_declarable(topic: &str) -> bool {
    let is_name =
        (1..250).contains(&topic.len()) && topic.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it));
    is_name && !topic.starts_with("__")
}

/// The topics that the program reads or waits for, and does not write.
fn inputs(activity: &Activity) -> SortedSet<String> {
    let mut read: SortedSet<&String> = activity.reads.iter().map(|it| &it.topic).collect();
    read.extend(activity.groups.iter().flat_map(|group| &group.topics));
    // A missing topic is an input only if the program has received no records yet. Otherwise it is probably an output.
    if activity.reads.iter().all(|it| it.records == 0) {
        read.extend(&activity.missing);
    }
    read.retain(|topic| is_declarable(topic) && !activity.writes.iter().any(|it| it.topic == **topic));

    // A stream processing framework keeps its state in topics that it creates, and could not parse generated records
    // there.
    let is_compacted = |topic: &str| activity.topics.iter().any(|it| it.topic == topic && it.is_compacted);
    let has_state =
        |topic: &str| is_compacted(topic) || ["changelog", "repartition", "__"].iter().any(|it| topic.contains(it));
    read.retain(|topic| !(activity.created.contains(topic) && has_state(topic)));

    // A client may give up, or wait for minutes, if its topic is auto-created only when it first asks for it. So a
    // program that did nothing gets the topics that it asked for as inputs.
    if read.is_empty() && activity.writes.is_empty() {
        let asked = activity.topics.iter().map(|it| &it.topic);
        read.extend(asked.filter(|topic| is_declarable(topic) && !activity.created.contains(topic)));
    }
    read.into_iter().cloned().collect()
}

/// An input rate that a slow program can handle: half of the rate at which it committed records. `None` if the program
/// finished soon after the producers stopped.
fn slow_rate(activity: &Activity, phases: &[Window]) -> Option<f64> {
    let last_commit_ns = activity.last_commit_ns?;
    let in_time_ns = phases.last()?.end_ns + 2 * SECOND + activity.commit_interval_ms? * MILLISECOND;
    let seconds = last_commit_ns.checked_sub(phases.first()?.end_ns)? as f64 / SECOND as f64;
    (last_commit_ns > in_time_ns).then_some((activity.committed? as f64 / seconds / 2.0).clamp(0.2, RATE))
}

/// Describes what a program was seen to do, with one line for each activity.
pub fn sentences(program: &Program, activity: &Activity) -> String {
    let mut lines = Vec::new();
    for it in &activity.writes {
        let acks = if it.acks < 0 { "all".to_owned() } else { it.acks.to_string() };
        let how = match (it.is_transactional, it.is_idempotent) {
            (true, _) => "in transactions",
            (_, true) => "idempotent",
            _ => "not idempotent",
        };
        lines.push(format!("writes {}: {} records, acks={acks}, {how}", it.topic, it.records));
    }
    for it in &activity.reads {
        lines.push(format!("reads {}: {} records", it.topic, it.records));
    }
    for it in &activity.groups {
        let commits = match it.commits {
            Commits::Never => "made no commit",
            Commits::InTransactions => "commits in transactions",
            Commits::Acknowledgements => "acknowledges single records",
            Commits::Directly => "commits offsets",
        };
        let session = format!(", session {}", duration(it.session_ms * MILLISECOND));
        let session = if it.session_ms > 0 { &session } else { "" };
        lines.push(format!("is in the group {}: {commits}{session}", it.name.escape_debug()));
    }
    if let Some(copies) = &program.copies {
        let guarantees: Vec<&str> = program.promises.iter().map(|guarantee| guarantee.word()).collect();
        let some = if program.filters { "some of " } else { "" };
        let by = copies.by.to_string();
        lines.push(format!(
            "copies {some}{} to {} by {}: {}",
            copies.from.value,
            Vec::from_iter(copies.outputs().map(|topic| topic.value.as_str())).join(" or "),
            by.escape_debug(),
            guarantees.join(", ")
        ));
    }
    if activity.is_job() {
        lines.push("is a job: it exits with code 0, and is restarted so that faults can hit it".to_owned());
    }
    lines.iter().map(|line| format!("{} {line}\n", program.name.value)).collect()
}
