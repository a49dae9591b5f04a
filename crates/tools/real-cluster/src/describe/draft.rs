//! Writes the scenario of what was observed, and sees that it is a valid one.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use collections::{SortedSet, StableSort};
use scenario::{InternalTopic, Rejection, Scenario, Severity, quoted, toml_key};
use wording::counted;

use super::document::{Assumption, Document, list, printable, some_of};
use super::hosts::Hosts;
use super::loads::{Backlog, Loads};
use super::observed::{Observed, Origin, Topic};
use super::options::DescribeError;
use super::selection::{Kept, Selection};
use super::traffic::USUAL_SIZE;
use super::{ignored, pace, placement, properties};

/// Settings that name real brokers, or that `racks` and `conduct` stand for.
const NOT_TAKEN: [&str; 4] = [
    "broker.rack",
    "wavetank.conduct",
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// The scenario of a cluster.
#[derive(Clone, Debug)]
pub struct Description {
    pub text: String,
    /// What the text reads as.
    pub scenario: Scenario,
    /// What was seen, in a sentence.
    pub summary: String,
    /// Problems that were observed in the cluster.
    pub warnings: Vec<String>,
    pub assumptions: Vec<Assumption>,
    /// The parts of the cluster that the scenario lacks.
    pub left_out: Vec<String>,
    /// The busiest load that writes, and the busiest group's load.
    pub writer: String,
    pub reader: Option<String>,
}

/// A setting that a scenario refuses is left out, and named.
pub fn description(name: &str, observed: &Observed) -> Result<Description, DescribeError> {
    let hosts = Hosts::of(observed);
    let selection = Selection::of(observed, hosts.brokers);
    let mut refused = BTreeMap::new();
    loop {
        let mut draft = Draft {
            observed,
            hosts: &hosts,
            selection: &selection,
            refused: &refused,
            document: Document::default(),
            taken: SortedSet::new(),
            cluster_end: 0,
        };
        let left_out = draft.left_out();
        let (writer, reader) = draft.write(name, &left_out);
        let Draft { document: Document { text, assumptions, .. }, taken, .. } = draft;
        match scenario::read(name, text.as_bytes(), &[]) {
            Ok(reading) => {
                let summary = summary(observed);
                return Ok(Description {
                    text,
                    scenario: reading.scenario,
                    summary,
                    warnings: warnings(observed),
                    assumptions,
                    left_out,
                    writer,
                    reader,
                });
            }
            Err(rejection) => match blamed(&rejection, &taken) {
                Some((setting, why)) => drop(refused.insert(setting, why)),
                None => return Err(DescribeError::Rejected(rejection.problems.render(&rejection.source, false))),
            },
        }
    }
}

/// A setting that an error names, and what the error says.
fn blamed(rejection: &Rejection, taken: &SortedSet<String>) -> Option<(String, String)> {
    for problem in rejection.problems.list.iter().filter(|problem| problem.severity == Severity::Error) {
        let why = format!("{}; {}", problem.title, problem.label.as_deref().unwrap_or_default());
        if let Some(name) = taken.iter().find(|name| why.contains(&format!("`{name}`"))) {
            return Some((name.clone(), why));
        }
    }
    None
}

fn summary(observed: &Observed) -> String {
    let topics = || observed.topics.iter().filter(|topic| topic.is_wanted);
    let racks: SortedSet<_> = observed.brokers.iter().filter_map(|broker| broker.rack.as_ref()).collect();
    let racks = if racks.is_empty() { String::new() } else { format!(" in {}", counted(racks.len(), "rack")) };
    let mut rate = 0.0;
    for topic in topics() {
        rate += super::traffic::Traffic::of(topic).rate;
    }

    let active = observed.groups.iter().filter(|group| pace::is_alive(group)).count();
    let groups = match (active, observed.offline_coordinators) {
        (_, 0) => counted(active, "active group"),
        (0, _) => "groups unknown".to_owned(),
        _ => format!("at least {}", counted(active, "active group")),
    };
    format!(
        "{}{racks}, {} with {}, {groups}; records produced at {}",
        counted(observed.brokers.len(), "broker"),
        counted(topics().count(), "topic"),
        counted(topics().map(|topic| topic.partitions.len()).sum::<usize>(), "partition"),
        report::rate(rate)
    )
}

fn warnings(observed: &Observed) -> Vec<String> {
    let mut warnings = Vec::new();
    if observed.offline_coordinators > 0 {
        warnings.push(format!(
            "group coordinators are offline ({} of __consumer_offsets without a leader), so groups may be missing; \
             import again when the cluster has recovered",
            counted(observed.offline_coordinators, "partition")
        ));
    }

    for group in &observed.groups {
        if let Some(shortfall) = pace::shortfall(group) {
            warnings.push(format!(
                "group {} is falling behind: it consumes {}, but its partitions receive {}",
                printable(&group.name),
                report::rate(shortfall.consumed),
                report::rate(shortfall.produced)
            ));
        }
    }
    warnings
}

struct Draft<'a> {
    observed: &'a Observed,
    hosts: &'a Hosts,
    selection: &'a Selection<'a>,
    /// By the name of a setting: why a scenario cannot have it.
    refused: &'a BTreeMap<String, String>,
    document: Document,
    /// The names of the settings that are written.
    taken: SortedSet<String>,
    /// Where the table `[cluster]` ends in the document.
    cluster_end: usize,
}

impl Draft<'_> {
    fn left_out(&self) -> Vec<String> {
        const UNSEEN_SHOWN: usize = 8;
        let Selection { topics_left_out, groups_left_out, share_groups_left_out, .. } = self.selection;
        let mut parts: Vec<String> = self.observed.unseen.iter().take(UNSEEN_SHOWN).cloned().collect();
        if self.observed.unseen.len() > UNSEEN_SHOWN {
            parts.push(format!("{} more items that could not be imported", self.observed.unseen.len() - UNSEEN_SHOWN));
        }
        let idle = self.observed.groups.iter().filter(|group| !pace::is_alive(group));
        let idle: Vec<&str> = idle.map(|group| group.name.as_str()).collect();
        for (names, what) in [
            (topics_left_out, "topics beyond the simulation's size limit (select them with --topic)"),
            (
                groups_left_out,
                "groups beyond the size limit, or whose topics have no simulated traffic (select them with --group)",
            ),
            (share_groups_left_out, "share groups, which cannot be scaled down"),
            (&idle, "groups without members and without new commits"),
        ] {
            if !names.is_empty() {
                parts.push(format!("{what}: {}", some_of(names)));
            }
        }
        if self.observed.no_sizes == Some(super::observed::Unread::Denied) {
            parts.push("any topic or group that this user is not authorized to describe".to_owned());
        }
        for (name, why) in self.refused {
            parts.push(format!("the setting {name}, which is not valid in a scenario: {why}"));
        }
        parts.iter().map(|part| printable(part)).collect()
    }

    /// Returns the names of the first load that writes, and of the first group's.
    fn write(&mut self, name: &str, left_out: &[String]) -> (String, Option<String>) {
        let Self { observed, hosts, selection, .. } = *self;
        let seconds = observed.length.as_secs_f64().round();
        self.document.write_comment(&format!(
            "Written by `simctl init --from {}`, which watched for {seconds}s:",
            observed.address
        ));
        self.document.write_comment(&format!("{}.", summary(observed)));
        self.document
            .write_comment("Review the values marked as assumed. docs/guides/import.md in the manual explains them.");
        for warning in warnings(observed) {
            self.document.write_comment(&format!("Warning: {warning}"));
        }
        for part in left_out {
            self.document.write_comment(&format!("Left out: {part}"));
        }
        self.document.text.push('\n');
        self.document.write_value("schema", 2);
        self.document.write_value("name", quoted(name));
        self.document.write_value("about", quoted(&format!("The cluster at {} under its own load.", observed.address)));
        self.write_cluster();
        self.write_hardware();
        self.write_scale();
        for kept in &selection.topics {
            self.topic(kept);
        }
        let stand_in = self.stand_in_topic();

        let mut loads = Loads {
            document: &mut self.document,
            observed,
            hosts,
            selection,
            quiet: Vec::new(),
            backlogs: Vec::new(),
            ignored: Vec::new(),
            placed_clients: 0,
            first_writer: None,
            first_reader: None,
        };
        for kept in selection.topics.iter().filter(|kept| kept.has_load) {
            loads.writers(kept);
        }
        let rest = &selection.rest;
        match &stand_in {
            Some(topic) if rest.topics > 0 => {
                let why = format!("the combined traffic of {}", counted(rest.topics, "low-traffic topic"));
                loads.stand_in(topic, rest.rate, rest.bytes_per_s / rest.rate, &why);
                for _ in 0..(rest.read_rate / rest.rate).round().min(3.0) as usize {
                    loads.plain_reader(topic, rest.rate);
                }
            }
            Some(topic) => loads.stand_in(topic, 10.0, USUAL_SIZE, "no topics are visible in the cluster"),
            None => {}
        }
        for group in &selection.groups {
            loads.write_group(group);
        }
        let Loads { quiet, backlogs, first_writer, first_reader, ignored, .. } = loads;
        self.insert_ignored(ignored);
        self.timeline(backlogs);
        self.expect(&quiet);
        (first_writer.expect("the first topic has a writer"), first_reader)
    }

    fn write_cluster(&mut self) {
        let Self { observed, hosts, .. } = *self;
        self.document.write_table(&["cluster"]);
        let down = observed.brokers.iter().filter(|broker| broker.is_down).count();
        if hosts.each > 1 {
            self.document.write_explained(
                "brokers",
                hosts.brokers,
                &format!("representing {} real brokers; see [scale]", observed.brokers.len()),
            );
        } else if down > 0 {
            self.document.write_assumed(
                "brokers",
                hosts.brokers,
                &format!("including {down} offline with assigned replicas"),
            );
        } else {
            let ids: Vec<String> = observed.brokers.iter().map(|broker| broker.id.to_string()).collect();
            self.document.write_explained(
                "brokers",
                hosts.brokers,
                &format!("b1, b2, … are the brokers with ids {}", ids.join(", ")),
            );
        }
        self.document.assumed_if("controllers", hosts.controllers, hosts.why_controllers);
        self.document.write_value("conduct", "\"kafka\"");
        self.document.write_value("timers", "\"kafka\"");
        if !hosts.racks.is_empty() {
            let racks = hosts.racks.iter().map(|(rack, hosts)| format!("{} = {}", toml_key(rack), list(hosts)));
            self.document.assumed_if(
                "racks",
                format!("{{ {} }}", racks.collect::<Vec<_>>().join(", ")),
                hosts.why_racks,
            );
        }
        for topic in &observed.internal_topics {
            if let Some(internal) = InternalTopic::named(&topic.name) {
                self.write_assignment(internal.assignment_key, topic, topic.partitions.len());
            }
        }
        self.write_properties();
        self.cluster_end = self.document.text.len();
    }

    fn write_properties(&mut self) {
        let Self { observed, hosts, .. } = *self;
        let mut common = properties::of_cluster(observed, hosts.brokers);
        if let Some(voters) = hosts.voting_brokers {
            common.insert("wavetank.world.voters".to_owned(), voters.to_string());
        }
        if let Err(why) = &observed.settings {
            let stated = common.iter().filter(|(name, _)| !self.refused.contains_key(*name));
            let stated = Vec::from_iter(stated);
            self.taken.extend(stated.iter().map(|(name, _)| (*name).clone()));
            let entries =
                Vec::from_iter(stated.iter().map(|(name, value)| format!("{} = {}", quoted(name), quoted(value))));
            let table = format!("{{{}}}", entries.join(", "));
            return self.document.write_assumed("config", table, &format!("DescribeConfigs for a broker {why}"));
        }

        for (name, value) in &common {
            self.write_setting("config", name, value);
        }
        if hosts.each == 1 {
            for (broker, number) in observed.brokers.iter().zip(1..) {
                for (name, value) in properties::of_broker(observed, broker.id) {
                    self.write_setting(&format!("config_b{number}"), &name, &value);
                }
            }
        }
    }

    fn write_assignment(&mut self, key: &str, topic: &Topic, partitions: usize) {
        if let Some(placement) = placement::of(topic, partitions, self.observed, self.hosts) {
            self.document.write_value(key, quoted(&placement.text));
        }
    }

    /// Adds `ignored` to the table `[cluster]`, once the loads have shown what they lack.
    fn insert_ignored(&mut self, of_loads: Vec<String>) {
        let mut facts = ignored::facts(self.observed, self.hosts, self.selection);
        facts.extend(of_loads);
        facts.extend(self.refused.keys().cloned());
        if facts.is_empty() {
            return;
        }

        let lines: String = facts.iter().map(|fact| format!("  {},\n", quoted(&printable(fact)))).collect();
        let text = format!("# Not simulated. Each answer names these facts.\nignored = [\n{lines}]\n");
        self.document.text.insert_str(self.cluster_end, &text);
    }

    fn write_setting(&mut self, table: &str, name: &str, value: &str) {
        if NOT_TAKEN.contains(&name) || self.refused.contains_key(name) || value.is_empty() {
            return;
        }
        self.taken.insert(name.to_owned());
        let is_plain =
            value.parse::<i64>().is_ok_and(|it| it.to_string() == value) || matches!(value, "true" | "false");
        self.document
            .write_value(&format!("{table}.{}", quoted(name)), if is_plain { value.to_owned() } else { quoted(value) });
    }

    fn write_hardware(&mut self) {
        self.document.write_table(&["hardware"]);
        self.document.write_assumed(
            "profile",
            "\"kafka\"",
            "8 cores, NVMe and 10 Gbit/s; brokers do not report their hardware",
        );
        if self.hosts.racks.len() > 1 {
            self.document.write_table(&["hardware", "between_racks"]);
            self.document.write_assumed("latency", "\"1ms\"", "typical between cloud availability zones");
            self.document.write_assumed("price", "\"0.02/GB\"", "typical between cloud availability zones");
        }
    }

    fn write_scale(&mut self) {
        if !self.selection.is_scaled && self.hosts.each == 1 {
            return;
        }
        self.document.write_table(&["scale"]);
        if self.selection.is_scaled {
            self.document.write_explained("records", quoted("auto"), "reduces long runs; all rates here are real");
        }
        if self.hosts.each > 1 {
            self.document.write_explained("brokers", self.hosts.each, "real brokers per simulated broker");
        }
    }

    fn topic(&mut self, kept: &Kept<'_>) {
        let topic = kept.topic;
        self.document.write_table(&["topics", &topic.name]);
        if !kept.has_load && kept.traffic.rate > 0.0 {
            self.document
                .write_comment("Too little traffic for a separate load; use --topic to import this topic alone.");
        } else if kept.traffic.rate == 0.0 && kept.traffic.unread == 0 {
            self.document.write_comment("No records were produced while the cluster was observed.");
        }
        if kept.partitions < topic.partitions.len() {
            self.document.write_assumed(
                "partitions",
                kept.partitions,
                &format!("reduced from {} real partitions", topic.partitions.len()),
            );
        } else {
            self.document.write_value("partitions", kept.partitions);
        }
        self.document.write_value("replicas", topic.replicas.min(self.hosts.brokers as u32));
        self.write_assignment("assignment", topic, kept.partitions);
        match &topic.settings {
            Err(why) => self.document.write_assumed("config", "{}", &format!("DescribeConfigs for a topic {why}")),
            Ok(settings) => {
                for (name, setting) in settings {
                    let is_unseen = setting.origin == Origin::Broker && self.observed.settings.is_err();
                    if setting.origin == Origin::Topic || is_unseen {
                        self.write_setting("config", name, &setting.value);
                    }
                }
            }
        }
    }

    /// Writes a topic for the records that have no other, or for a cluster without any. Returns its name.
    fn stand_in_topic(&mut self) -> Option<String> {
        let Selection { topics, rest, .. } = self.selection;
        if rest.topics == 0 && !topics.is_empty() {
            return None;
        }
        let mut name = "other-topics".to_owned();
        while topics.iter().any(|kept| kept.topic.name == name) {
            name.push('-');
        }
        let brokers = self.hosts.brokers;
        let replicas = if rest.topics > 0 { rest.replicas as usize } else { 3 };
        self.document.write_table(&["topics", &name]);
        self.document.write_assumed(
            "partitions",
            2 * brokers,
            "a placeholder topic that does not exist in the real cluster",
        );
        self.document.write_value("replicas", replicas.min(brokers));
        Some(name)
    }

    /// Each group with a backlog pauses for as long as its topics take to bring that.
    fn timeline(&mut self, mut backlogs: Vec<Backlog>) {
        backlogs.stable_sort_by_key(|backlog| Reverse(backlog.pause));
        // A group that starts over waits for further members, and its backlog grows meanwhile.
        let settings = self.observed.settings.as_ref().ok();
        let delay = settings.and_then(|it| it.get("group.initial.rebalance.delay.ms")?.value.parse().ok());
        let delay_ms: u128 = delay.unwrap_or(3_000);
        let pause_ms = |backlog: &Backlog| backlog.pause.as_millis().saturating_sub(delay_ms);
        let mut phases = vec![r#"{ name = "warmup", for = "10s", measure = false }"#.to_owned()];
        for (index, backlog) in backlogs.iter().enumerate() {
            let length_ms = (pause_ms(backlog) - backlogs.get(index + 1).map_or(0, pause_ms)).max(100);
            phases.push(format!(
                r#"{{ name = "backlog-{}", for = "{length_ms}ms", measure = false, pause = {} }}"#,
                index + 1,
                list([&backlog.load])
            ));
        }
        if backlogs.is_empty() {
            phases.push(r#"{ name = "steady", for = "40s" }"#.to_owned());
        } else {
            let loads = list(backlogs.iter().map(|backlog| &backlog.load));
            phases.push(format!(r#"{{ name = "steady", for = "40s", resume = {loads} }}"#));
        }
        self.document.write_table(&["timeline"]);
        self.document.write_value("phases", format!("[\n  {},\n]", phases.join(",\n  ")));
        self.document.write_explained("early_end", true, "end the final recovery as soon as all replicas are in sync");
    }

    fn expect(&mut self, quiet: &[String]) {
        self.document.write_table(&["expect"]);
        self.document.write_assumed(
            "slo",
            r#"["errors == 0"]"#,
            "add your own, like \"lag <= 10000\" or \"e2e.p99 <= 1s\"",
        );
        if !quiet.is_empty() {
            let allow = |load: &String| {
                format!(
                    "  {{ what = \"work({load})\", why = \"the rate is so low that a run may see no records\" }},\n"
                )
            };
            self.document.write_value("allow", format!("[\n{}]", quiet.iter().map(allow).collect::<String>()));
        }
    }
}
