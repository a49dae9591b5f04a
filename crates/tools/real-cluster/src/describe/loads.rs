//! Writes the loads of a description: the writers of each topic, and the members of each group.

use std::time::Duration;

use protocol::batch::Codec;
use scenario::quoted;
use wording::counted;

use super::document::{Document, list, rate, some_of, time};
use super::hosts::Hosts;
use super::observed::{Group, Observed, Sample};
use super::pace::{self, Pace};
use super::selection::{Kept, MEMBERS_MAX, Selection};
use super::traffic::{AROUND_A_RECORD, SizeFrom, Skew, Traffic};

/// The sizes of a record that a scenario takes, with room for its batch.
const SIZE_MIN: f64 = 16.0;
const SIZE_MAX: f64 = 1_000_000.0;
const WRITERS_MAX: usize = 6;
/// A producer ends no more transactions in a second.
const TRANSACTIONS_PER_S: f64 = 10.0;
/// The longest time for a record that is assumed.
const PROCESS_MAX_S: f64 = 0.01;
/// A poll of 500 records is taken to be made smaller if it would last longer.
const POLL_MAX_S: f64 = 60.0;
/// Java's `max.poll.records`.
const POLL_RECORDS: f64 = 500.0;
/// A backlog is made by a pause of the group, if that is within these times.
const PAUSE_MIN_S: f64 = 5.0;
const PAUSE_MAX_S: f64 = 90.0;

/// A load that is paused before the measured phase, so that it begins that with its backlog.
pub struct Backlog {
    pub load: String,
    pub pause: Duration,
}

pub struct Loads<'a> {
    pub document: &'a mut Document,
    pub observed: &'a Observed,
    pub hosts: &'a Hosts,
    pub selection: &'a Selection<'a>,
    /// The loads that may get no record in a run.
    pub quiet: Vec<String>,
    pub backlogs: Vec<Backlog>,
    /// What the loads lack, for `cluster.ignored`.
    pub ignored: Vec<String>,
    /// How many clients have been given a rack.
    pub placed_clients: usize,
    /// The first load that writes, and the first one that reads in a group.
    pub first_writer: Option<String>,
    pub first_reader: Option<String>,
}

impl Loads<'_> {
    /// The writers of a topic. An idle topic gets some only if a group reads it, or if no other topic has any.
    pub fn writers(&mut self, kept: &Kept<'_>) {
        let Kept { topic, traffic, .. } = kept;
        if traffic.rate == 0.0 {
            let is_read = self.selection.groups.iter().any(|group| group.topics.contains(&topic.name));
            if is_read || self.first_writer.is_none() {
                let why = if traffic.unread > 0 {
                    "the topic's log end offsets could not be read"
                } else {
                    "no records were produced while the cluster was observed"
                };
                self.begin_writer("write", &topic.name);
                self.document.write_assumed("rate", rate(1.0), why);
                self.records(kept, 1.0);
            }
            return;
        }
        let excess = traffic.skew.map_or(0.0, |skew| skew.excess);
        let even = traffic.rate * (1.0 - excess);
        let has_even = traffic.skew.is_none() || excess < 0.99 && !self.is_quiet(even);
        if has_even {
            let name = self.begin_writer("write", &topic.name);
            self.write_rate(name, even, traffic);
            self.records(kept, even);
        }
        if let Some(Skew { partitions, .. }) = traffic.skew {
            let hot = if has_even { traffic.rate - even } else { traffic.rate };
            let name = self.begin_writer(if has_even { "hot" } else { "write" }, &topic.name);
            self.write_rate(name, hot, traffic);
            let partitions = (partitions * kept.partitions).div_ceil(topic.partitions.len());
            self.document.write_explained(
                "partitions",
                partitions,
                "the number of hot partitions that receive this extra traffic",
            );
            self.records(kept, hot);
        }
    }

    /// A load for the records of topics that have none of their own, or of a cluster without any topic.
    pub fn stand_in(&mut self, topic: &str, per_second: f64, size: f64, why: &str) {
        let name = self.begin_writer("write", topic);
        if self.is_quiet(per_second) {
            self.quiet.push(name);
        }
        self.document.write_assumed("rate", rate(per_second), why);
        self.document.write_assumed("record", size_text(size), why);
        self.clients(None);
    }

    /// Readers that only make the brokers work.
    pub(crate) fn plain_reader(&mut self, topic: &str, per_second: f64) {
        let name = self.document.load("read", topic);
        if self.is_quiet(per_second) {
            self.quiet.push(name);
        }
        self.document.write_assumed(
            "consume",
            quoted(topic),
            "represents the groups of the combined topics, with no processing time",
        );
        self.write_racks(1);
    }

    fn is_quiet(&self, per_second: f64) -> bool {
        per_second < self.selection.quiet_rate
    }

    fn begin_writer(&mut self, verb: &str, topic: &str) -> String {
        let name = self.document.load(verb, topic);
        self.document.write_value("produce", quoted(topic));
        self.first_writer.get_or_insert_with(|| name.clone());
        name
    }

    fn write_rate(&mut self, load: String, per_second: f64, traffic: &Traffic) {
        if self.is_quiet(per_second) {
            self.quiet.push(load);
        }
        if traffic.unread > 0 {
            let why = format!(
                "{} could not be read; the average rate of the other partitions is used",
                counted(traffic.unread, "partition")
            );
            self.document.write_assumed("rate", rate(per_second), &why);
        } else if traffic.markers > 0.0 {
            let comment = format!("excluding transaction markers ({:.0} % of offsets)", 100.0 * traffic.markers);
            self.document.write_explained("rate", rate(per_second), &comment);
        } else {
            self.document.write_value("rate", rate(per_second));
        }
    }

    /// All keys of a writer but its topic and its rate.
    fn records(&mut self, Kept { topic, traffic, .. }: &Kept<'_>, per_second: f64) {
        let size = size_text(traffic.size);
        match (&topic.sample, traffic.size_from) {
            _ if traffic.size > SIZE_MAX => {
                self.document.write_assumed("record", size, "capped at the largest record size that can be imported")
            }
            (Some(sample), _) => self.write_sampled(sample),
            (None, SizeFrom::Growth) => {
                self.document.write_explained(
                    "record",
                    size,
                    "estimated from log growth; includes key and headers, after compression",
                );
            }
            (None, SizeFrom::WholeLog) => {
                self.document.write_assumed("record", size, "the average size of the records already in the topic")
            }
            (None, _) => {
                let why = match self.observed.no_sizes {
                    Some(why) => format!("DescribeLogDirs {why}; --sample-records measures the record size"),
                    None => "the record size cannot be derived from the log sizes".to_owned(),
                };
                self.document.write_assumed("record", size, &why);
            }
        }
        match &topic.sample {
            Some(sample) if topic.is_compacted() => {
                let keys = format!("\"uniform({})\"", sample.distinct_keys.max(100 * topic.partitions.len() as u64));
                self.document.write_assumed(
                    "keys",
                    keys,
                    "the number of distinct keys cannot be derived from a sample",
                );
            }
            None if topic.is_compacted() => {
                self.document.write_assumed("keys", "\"uniform(10000)\"", "a compacted topic has keys")
            }
            Some(sample) if 2 * sample.keyed > sample.sizes.len() as u64 => {
                self.document.write_assumed(
                    "keys",
                    "\"seq\"",
                    "the sampled records have keys; an even key distribution is assumed",
                );
            }
            Some(_) => self.document.write_value("keys", "\"none\""),
            None => {
                self.document.write_assumed("keys", "\"none\"", "use --sample-records to detect keys and compression")
            }
        }
        let clients = self.clients(traffic.producers);
        if traffic.markers > 0.0 {
            let least = per_second / clients as f64 / TRANSACTIONS_PER_S;
            let records = (1.0 / traffic.markers - 1.0).max(least).clamp(1.0, 10_000.0).round();
            self.document.write_assumed(
                "transaction",
                records,
                "a partition shows only its own part of each transaction",
            );
        }
        if traffic.producers.is_some() {
            self.document.write_explained("acks", "\"all\"", "the topic's producers are idempotent");
        } else {
            self.document.write_assumed_default("acks", "\"all\"", "brokers do not report this producer setting");
        }
        self.document.write_assumed(
            "arrivals",
            "\"poisson\"",
            "only the average rate was measured; batch size and linger are the Java defaults",
        );
    }

    fn write_sampled(&mut self, sample: &Sample) {
        let sizes = &sample.sizes;
        let at = |percent: usize| sizes[(sizes.len() - 1) * percent / 100] as f64;
        let all: u64 = sizes.iter().sum();
        let record = if at(99) <= 1.5 * at(1) {
            size_text(all as f64 / sizes.len() as f64)
        } else {
            let percents = [0, 10, 20, 30, 40, 50, 60, 70, 80, 85, 90, 95, 98, 99, 100];
            let points = percents.map(|percent| format!("p{percent}={}B", whole_size(at(percent))));
            format!("\"quantiles({})\"", points.join(", "))
        };
        self.document.write_explained(
            "record",
            record,
            &format!("sampled from {}, including key and headers", counted(sizes.len(), "record")),
        );
        let usual = sample.stored.iter().max_by_key(|(_, bytes)| **bytes);
        if let Some((codec, _)) = usual
            && *codec != Codec::None
        {
            let plain = all as f64 + AROUND_A_RECORD * sizes.len() as f64;
            // A simulated record keeps 16 bytes.
            let most = (at(50) / SIZE_MIN).clamp(1.0, 20.0);
            let ratio = (plain / sample.stored.values().sum::<u64>() as f64).clamp(1.0, most);
            self.document.write_value("compression", quoted(codec.name()));
            self.document.write_value("compressible", format!("\"{:.1}x\"", (ratio * 10.0).floor() / 10.0));
        }
    }

    /// Writes and returns the number of a writer's clients.
    fn clients(&mut self, producers: Option<usize>) -> usize {
        let racks = self.hosts.racks.len().clamp(1, WRITERS_MAX);
        let most = WRITERS_MAX / racks * racks;
        let clients = match producers {
            Some(producers) if producers <= most => {
                self.document.write_value("clients", producers);
                producers
            }
            Some(producers) => {
                self.document.write_assumed("clients", most, &format!("representing {producers} real producers"));
                most
            }
            None => {
                self.document.write_assumed("clients", racks, "DescribeProducers returned no active producers");
                racks
            }
        };
        self.write_racks(clients);
        clients
    }

    /// Each load continues with the rack after the previous load's last client, so that small loads are spread too.
    fn write_racks(&mut self, clients: usize) {
        if self.hosts.racks.len() > 1 {
            let mut racks = Vec::from_iter(self.hosts.racks.keys());
            racks.rotate_left(self.placed_clients % self.hosts.racks.len());
            self.placed_clients += clients;
            self.document.write_assumed("racks", list(racks), "brokers do not report which racks clients are in");
        }
    }

    pub fn write_group(&mut self, group: &Group) {
        let selection = self.selection;
        let topics: Vec<&Kept<'_>> = selection.read_by(group).collect();
        let name = self.document.load("read", &group.name);
        let names: Vec<&str> = topics.iter().map(|kept| kept.topic.name.as_str()).collect();
        let consume = if let [only] = names[..] { quoted(only) } else { list(&names) };
        let missing: Vec<&str> = group.topics.iter().map(String::as_str).filter(|it| !names.contains(it)).collect();
        if missing.is_empty() {
            self.document.write_value("consume", consume);
        } else {
            let why =
                format!("the real group also consumes {}, so the simulated group has less work", some_of(&missing));
            self.document.write_assumed("consume", consume, &why);
        }
        self.document.write_value("group", quoted(&group.name));
        let each = self.members(group, &topics);
        self.write_racks(group.membership.members.len().clamp(1, MEMBERS_MAX));
        let per_second: f64 = topics.iter().map(|kept| kept.traffic.rate).sum();
        if per_second > 0.0 && self.is_quiet(per_second) {
            self.quiet.push(name.clone());
        }

        if group.is_share {
            self.ignored.push(format!("any backlog of {name}"));
            self.document.write_value("protocol", "\"share\"");
            let why = "a share group's processing time, backlog and group configs are not read; enter your own";
            self.document.write_assumed("process", time(assumed_process_s(per_second)), why);
            return;
        }

        self.first_reader.get_or_insert_with(|| name.clone());
        self.write_protocol(group);
        let pace = pace::pace(group);
        self.commit(group, pace);
        self.process(group, pace, &topics, each);
        if !matches!(pace, Pace::AtMost { .. }) || pace::backlog(group) as f64 > PAUSE_MAX_S * per_second {
            self.write_backlog(name, pace::backlog(group), per_second);
        }
    }

    /// Returns how many real members work for each that works here.
    fn members(&mut self, group: &Group, topics: &[&Kept<'_>]) -> f64 {
        let real = group.membership.members.len();
        if real == 0 {
            self.document.write_assumed("clients", 1, "the group commits offsets but has no registered members");
            return 1.0;
        }
        let clients = real.min(MEMBERS_MAX);
        if clients < real {
            self.document.write_assumed(
                "clients",
                clients,
                &format!(
                    "representing {real} real members, so each is faster; `simctl size` also counts these faster \
                     consumers"
                ),
            );
        } else {
            self.document.write_value("clients", clients);
        }
        let real_partitions: usize = topics.iter().map(|kept| kept.topic.partitions.len()).sum();
        let partitions: usize = topics.iter().map(|kept| kept.partitions).sum();
        real.min(real_partitions) as f64 / clients.min(partitions) as f64
    }

    fn write_protocol(&mut self, group: &Group) {
        let membership = &group.membership;
        if membership.members.is_empty() {
            return;
        }
        self.document.write_value("protocol", if membership.is_modern { "\"consumer\"" } else { "\"classic\"" });
        let known = match (membership.assignor.as_str(), membership.is_modern) {
            (word @ "range", _) | (word @ "uniform", true) | (word @ "cooperative-sticky", false) => Some(word),
            ("roundrobin", false) => Some("round-robin"),
            ("sticky", false) => Some("sticky"),
            _ => None,
        };
        match known {
            Some(word) => self.document.write_value("assignor", quoted(word)),
            None if membership.assignor.is_empty() => {
                self.document.write_assumed("assignor", "\"range\"", "the group was rebalancing")
            }
            None => {
                self.ignored.push(format!("the assignor {}", membership.assignor));
                let word = match membership.assignor.as_str() {
                    _ if membership.is_modern => "uniform",
                    "stream" => "cooperative-sticky",
                    _ => "range",
                };
                self.document.write_assumed(
                    "assignor",
                    quoted(word),
                    &format!("`{}` is not simulated", membership.assignor),
                );
            }
        }
        let statics = membership.members.iter().filter(|member| member.is_static).count();
        if statics == 0 || statics == membership.members.len() {
            self.document.write_value("static", statics > 0);
        } else {
            self.document.write_assumed(
                "static",
                2 * statics > membership.members.len(),
                "only some members are static",
            );
        }
    }

    fn commit(&mut self, group: &Group, pace: Pace) {
        let resolution = group.resolution.as_secs_f64();
        // A member commits between its polls, so a long poll hides a shorter interval.
        let poll_s = match pace {
            Pace::Measured { seconds, .. } => POLL_RECORDS * seconds,
            Pace::AtMost { .. } | Pace::Unknown => 0.0,
        };
        match pace::commit_interval(group).map(|interval| interval.as_secs_f64()) {
            Some(seconds) if seconds > 1.5 * resolution => {
                let shown = if seconds >= 1.0 { seconds.round() } else { (seconds * 10.0).ceil() / 10.0 };
                let commit = format!("\"every {shown}s\"");
                if 2.0 * poll_s > seconds {
                    self.document.write_assumed(
                        "commit",
                        commit,
                        "slow polls delay commits, so the configured interval may be shorter",
                    );
                } else {
                    self.document.write_value("commit", commit);
                }
            }
            Some(_) => self.document.write_assumed(
                "commit",
                "\"every 500ms\"",
                "the group commits more often than its offsets were sampled",
            ),
            None => self.document.write_assumed_default("commit", "\"every 5s\"", "too few commits were seen"),
        }
    }

    fn process(&mut self, group: &Group, pace: Pace, topics: &[&Kept<'_>], each: f64) {
        const ADVICE: &str = "enter your own processing time, or import while the group has a backlog";
        let markers = topics.iter().map(|kept| kept.traffic.markers).sum::<f64>() / topics.len() as f64;
        let of_a_record = |of_an_offset: f64| of_an_offset / (1.0 - markers) / each;
        let seconds = match pace {
            Pace::Measured { seconds, members } => {
                let seconds = of_a_record(seconds);
                if topics.iter().any(|kept| kept.topic.is_compacted()) {
                    self.document.write_assumed(
                        "process",
                        time(seconds),
                        "measured per offset, but compaction leaves some offsets without a record",
                    );
                } else if group.membership.members.is_empty() {
                    self.document.write_assumed(
                        "process",
                        time(seconds),
                        "measured for all of the group's consumers together",
                    );
                } else {
                    let comment = format!("measured on {} with a backlog", counted(members, "member"));
                    self.document.write_explained("process", time(seconds), &comment);
                }
                seconds
            }
            Pace::AtMost { seconds } => {
                let bound = of_a_record(seconds);
                let seconds = (bound / 2.0).min(PROCESS_MAX_S);
                let why = format!(
                    "the group keeps up, so only an upper bound of {} per record is known; {ADVICE}",
                    time(bound).trim_matches('"')
                );
                self.document.write_assumed("process", time(seconds), &why);
                seconds
            }
            Pace::Unknown => {
                let why = match group.no_offsets {
                    Some(why) => format!("OffsetFetch {why}; enter your own processing time"),
                    None => format!("no member committed new offsets twice; {ADVICE}"),
                };
                let per_second: f64 = topics.iter().map(|kept| kept.traffic.rate).sum();
                let seconds = assumed_process_s(per_second);
                self.document.write_assumed("process", time(seconds), &why);
                seconds
            }
        };
        if POLL_RECORDS * seconds > POLL_MAX_S {
            let records = (POLL_MAX_S / seconds).floor().max(1.0);
            self.document.write_assumed(
                "config.\"max.poll.records\"",
                records,
                "with the Java default of 500, processing one poll would take over a minute",
            );
        }
    }

    fn write_backlog(&mut self, load: String, records: i64, per_second: f64) {
        if records == 0 {
            return;
        }
        let seconds = records as f64 / per_second;
        let records = counted(records, "record");
        if seconds > PAUSE_MAX_S {
            self.ignored.push(format!("the backlog of {load}"));
            self.document.write_comment(&format!(
                "The group's backlog of {records} takes too long to build up, and is not simulated."
            ));
        } else if seconds >= PAUSE_MIN_S {
            self.document
                .write_comment(&format!("The group has a backlog of {records}; a pause in [timeline] recreates it."));
            self.backlogs.push(Backlog { load, pause: Duration::from_secs_f64(seconds) });
        }
    }
}

/// A processing time with which a single consumer keeps up with this rate.
fn assumed_process_s(per_second: f64) -> f64 {
    (0.5 / per_second).min(PROCESS_MAX_S)
}

fn whole_size(bytes: f64) -> f64 {
    bytes.clamp(SIZE_MIN, SIZE_MAX).round()
}

fn size_text(bytes: f64) -> String {
    format!("\"{}B\"", whole_size(bytes))
}
