//! The properties of Kafka's clients, in `config` and in a file.

use scenario::{Files, Problems, Setting, Source, Spanned};

use super::{played, problems_of, read, read_with, row};

/// A file for producers and consumers alike.
struct Shared;

impl Files for Shared {
    fn read(&self, name: &str) -> Result<(String, Vec<u8>), scenario::FileError> {
        let text = "acks=1\nlinger.ms=20\ncompression.type=LZ4\nsasl.jaas.config=hunter2\nmax.poll.records=7\n\
                    enable.auto.commit=false\nauto.commit.interval.ms=100\ngroup.id=other\n\
                    partition.assignment.strategy=org.apache.kafka.clients.consumer.CooperativeStickyAssignor";
        Ok((name.to_owned(), text.into()))
    }

    fn settings(&self, source: &Source, _: &mut Problems) -> Vec<Setting> {
        let pairs = source.text.lines().filter_map(|line| line.split_once('='));
        pairs.map(|pair| <[&str; 2]>::from(pair).map(|text| Spanned::new(text.to_owned(), 0..0)).into()).collect()
    }
}

#[test]
fn a_file_means_the_same_as_keys_which_win_over_it() {
    let files = ["load.writers.properties=f", "load.readers.properties=f", "load.writers.config.linger.ms=30"];
    let reading = read_with(&files, Some(&Shared)).unwrap();
    let keys = [
        "load.writers={ acks = 1, linger = '30ms', compression = 'lz4' }",
        "load.readers={ commit = 'after work', assignor = 'cooperative-sticky', config.'max.poll.records' = 7 }",
    ];
    assert_eq!(reading.scenario.resolved(), read(&keys).unwrap().scenario.resolved());
    let warnings = reading.problems.render(&reading.source, false);
    assert!(warnings.contains("sasl.jaas.config") && !warnings.contains("hunter2"), "{warnings}");
}

#[test]
fn mistakes_are_named() {
    for (set, expected) in [
        ("load.readers.config.max.pol.records=5", "did you mean `max.poll.records`"),
        ("load.readers.config.max.poll.records=0", "1 or more"),
        ("load.readers.config.heartbeat.interval.ms=3000", "would expire between heartbeats"),
        ("load.readers.config.session.timeout.ms=10", "group.min.session.timeout.ms"),
        ("load.writers.config.compression.type=brotli", "none, gzip, snappy, lz4, zstd"),
        ("max.poll.records=5", "`load.readers.config.max.poll.records`"),
    ] {
        let refused = problems_of(set);
        assert!(refused.contains(expected), "{refused}");
    }
}

#[test]
fn retries_and_the_wait_for_room_decide_what_a_pause_costs() {
    let errors = |sets: &[&str]| {
        let pause = r#"timeline.faults=[{ at = "steady + 1s", pause = "b1", for = "1.4s" }]"#;
        row(&played(&[&["load.writers.rate=100/s", pause], sets].concat()), "steady").errors()
    };
    assert_eq!(errors(&[]), 0);
    assert!(errors(&["load.writers.config.retries=0"]) > 0);
    let small = "load.writers.config.buffer.memory=2000";
    assert!(errors(&[small]) > 100);
    assert_eq!(errors(&[small, "load.writers.config.max.block.ms=10000"]), 0);
}

#[test]
fn the_round_robin_partitioner_spreads_a_hot_key() {
    let slowest_us = |set: &str| {
        let writers = r#"load.writers={ keys = "uniform(1)", rate = "steps(0s: 0/s, 2s: 150/s)" }"#;
        row(&played(&[writers, r#"load.readers={ clients = 2, process = "10ms" }"#, set]), "steady").e2e.max_us
    };
    assert!(slowest_us("load.writers.partitioner=round-robin") > 1_500_000);
    assert!(slowest_us("load.writers.config.partitioner.class=RoundRobinPartitioner") < 500_000);
}
