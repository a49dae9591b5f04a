//! The sweeps of the standard benchmark report. Each changes a setting of all producers or of their topics.

use report::metrics::Kind;
use scenario::units::show_rate;
use scenario::{Load, Metric, Scenario, Values, Work, toml_key};

use crate::grid::model::List;

/// Events of about 1 kB. Like real JSON, they mix repeated names with random ids.
const ORDER: &str = r#"{"order":"${uuid}","time":${time},"customer":${int(1..5000000)},"session":"${letters(64)}""#;
const ORDER_ITEM: &str = concat!(
    r#"{"id":"${uuid}","sku":"${letters(12)}","category":"${pick(books, garden, music, toys)}","#,
    r#""quantity":${int(1..9)},"cents":${int(100..99999)},"note":"${letters(24)}"}"#,
);
const ITEMS_PER_ORDER: usize = 6;

/// The offered rates of the latency curve, as shares of the highest sustainable rate with `acks=all`.
pub const LOADS: [f64; 5] = [0.2, 0.4, 0.6, 0.8, 0.95];

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Section {
    Batch,
    Acks,
    Partitions,
    Record,
    Codec,
    /// The latency at rates below the highest sustainable one, which the section `Acks` has measured.
    Rate,
}

impl Section {
    /// The sections whose values are known in advance.
    pub(crate) const FIXED: [Self; 5] = [Self::Batch, Self::Acks, Self::Partitions, Self::Record, Self::Codec];

    /// The scenario key that the section varies, which is also the name of the section's folder.
    pub const fn key(self) -> &'static str {
        match self {
            Self::Batch => "batch",
            Self::Acks => "acks",
            Self::Partitions => "partitions",
            Self::Record => "record",
            Self::Codec => "compression",
            Self::Rate => "rate",
        }
    }

    pub const fn title(self) -> &'static str {
        match self {
            Self::Batch => "Batch size",
            Self::Acks => "Acknowledgements",
            Self::Partitions => "Partitions",
            Self::Record => "Record size",
            Self::Codec => "Compression codec",
            Self::Rate => "Offered rate",
        }
    }

    /// Kafka's default for the setting, if it is one that applications usually keep.
    pub const fn default_value(self) -> Option<&'static str> {
        match self {
            Self::Batch => Some("16KiB"),
            Self::Acks => Some("all"),
            Self::Codec => Some("none"),
            Self::Partitions | Self::Record | Self::Rate => None,
        }
    }

    /// The plots that the report's page shows for the section. The section's folder has all plots.
    pub const fn plots(self) -> [&'static str; 2] {
        match self {
            Self::Batch | Self::Partitions => ["mb", "latency"],
            Self::Acks => ["mb", "e2e-percentiles"],
            Self::Record => ["throughput", "mb"],
            Self::Codec => ["mb", "network-bytes"],
            Self::Rate => ["latency-throughput", "percentiles"],
        }
    }

    pub(crate) fn extra_metrics(self, is_simulated: bool) -> Vec<Kind> {
        let of_codecs = [Metric::NetworkBytes, Metric::Cpu, Metric::ClientCpu];
        if self == Self::Codec && is_simulated { of_codecs.map(Kind::of).into() } else { Vec::new() }
    }

    /// The values that the section tries. `peak` is the measured peak throughput in records per second.
    pub fn lists(self, peak: f64) -> Vec<List> {
        let list = |values: &[&str]| List::new(self.key(), values);
        let acks = List::new("acks", &["all", "1"]);
        match self {
            // The single value of `acks` keeps that column in the section's CSV files.
            Self::Batch => vec![list(&["4KiB", "16KiB", "64KiB", "256KiB"]), List::new("acks", &["all"])],
            Self::Acks => vec![list(&["all", "1", "0"])],
            Self::Partitions => vec![list(&["1", "3", "12", "48"])],
            Self::Record => vec![list(&["100B", "1kB", "10kB"])],
            Self::Codec => vec![list(&["none", "gzip", "snappy", "lz4", "zstd"])],
            Self::Rate => {
                vec![list(&LOADS.map(|share| show_digits(share * peak, 2)).each_ref().map(String::as_str)), acks]
            }
        }
    }

    /// Replaces record contents that would make the section's comparison meaningless. Returns a note if it did.
    pub fn adapt(self, scenario: &mut Scenario) -> Option<&'static str> {
        let mut note = None;
        for load in scenario.loads.iter_mut().filter(|load| is_producer(load)) {
            let shape = &mut load.options.shape;
            let is_synthetic = matches!(shape.content, Values::Random | Values::Compressible(_));
            if self == Self::Codec && is_synthetic {
                let text = format!(r#"{ORDER},"items":[{}]}}"#, [ORDER_ITEM; ITEMS_PER_ORDER].join(","));
                shape.content = Values::Template(text.parse().expect("the template is valid"));
                shape.sizes = None;
                note = Some("Records are JSON events of about 1 kB here, because codecs need realistic data.");
            } else if self == Self::Record && !is_synthetic {
                shape.content = Values::Random;
                shape.avro = None;
                note =
                    Some("Records are random bytes here, because the scenario's record contents have their own size.");
            }

            if let scenario::RateSource::Steps(steps) = &mut shape.rate
                && matches!(self, Self::Codec | Self::Record)
            {
                for step in steps {
                    step.record = None;
                }
            }
        }
        note
    }

    /// The `--set` options for one value of each of the section's lists.
    pub fn sets(self, scenario: &Scenario, values: &[&str]) -> Vec<String> {
        let producers = || scenario.loads.iter().filter(|load| is_producer(load));
        let tables: Vec<String> = match self {
            Self::Partitions => {
                let topics = scenario.topics.iter().map(|topic| &topic.name.value);
                let written = topics.filter(|topic| producers().any(|load| load.writes_to(topic)));
                written.map(|topic| format!("topics.{}", toml_key(topic))).collect()
            }
            Self::Rate => {
                let phases = scenario.phases.iter().filter(|phase| phase.pacing.follows_cluster());
                phases.map(|phase| format!("timeline.phases.{}", toml_key(&phase.name.value))).collect()
            }
            _ => producers().map(|load| format!("load.{}", toml_key(&load.name.value))).collect(),
        };

        let mut sets = Vec::new();
        for table in tables {
            sets.push(format!("{table}.{}={}", self.key(), values[0]));
            if self == Self::Acks && values[0] != "all" {
                sets.push(format!("{table}.idempotent=false"));
            }
        }
        if let [_, acks] = values {
            sets.extend(Self::Acks.sets(scenario, &[acks]));
        }
        sets
    }
}

pub const fn is_producer(load: &Load) -> bool {
    matches!(load.work, Work::Produce(_))
}

/// A rate that is rounded down to so many significant digits.
pub(crate) fn show_digits(per_second: f64, digits: u32) -> String {
    let thousandths = ((per_second * 1e3) as u64).max(10_u64.pow(digits - 1));
    let step = 10_u64.pow(thousandths.ilog10() + 1 - digits);
    show_rate(thousandths / step * step)
}
