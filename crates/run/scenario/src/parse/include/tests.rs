//! Nothing that a user says about a cluster is dropped or added silently.

use crate::parse::relevance::{ignored_property, ignored_server_property};
use crate::{Files, Problems, Reading, Rejection, Setting, Source, Spanned, code, node};

const BASE: &str = r#"schema = 2
name = "base"
about = "A producer and a group."
topics.t = {}
load.w = { produce = "t", rate = "1/s" }
load.r = { consume = "t", group = "g" }
timeline.phases = [{ name = "steady", for = "1s" }]
expect = {}
"#;

/// Every file has these bytes.
struct OneFile<'a>(&'a [u8]);

impl Files for OneFile<'_> {
    fn read(&self, name: &str) -> Result<(String, Vec<u8>), crate::FileError> {
        Ok((name.to_owned(), self.0.into()))
    }

    fn settings(&self, source: &Source, _: &mut Problems) -> Vec<Setting> {
        let pairs = source.text.lines().filter_map(|line| line.split_once('='));
        pairs.map(|pair| <[&str; 2]>::from(pair).map(|text| Spanned::new(text.to_owned(), 0..0)).into()).collect()
    }
}

fn read(scenario: &str, sets: &[&str], file: &str) -> Result<Reading, Box<Rejection>> {
    let sets = Vec::from_iter(sets.iter().map(|set| (*set).to_owned()));
    crate::read_with("base.toml", scenario.as_bytes(), &sets, Some(&OneFile(file.as_bytes())))
}

fn with_sets(sets: &[&str]) -> Result<Reading, Box<Rejection>> {
    read(&format!("{BASE}cluster.brokers = 3\n"), sets, "")
}

fn codes(problems: &Problems) -> Vec<&'static str> {
    problems.list.iter().map(|problem| problem.code).collect()
}

#[test]
fn every_kafka_property_is_modelled_irrelevant_or_named() {
    let brokers = include_str!("../../../../../broker/metadata/src/broker_configs.csv").lines().skip(1);
    let mut properties = Vec::from_iter(brokers.filter_map(|line| Some(("cluster", line.split(',').next()?))));
    for (kind, table) in [("topic ", "topics.t"), ("producer ", "load.w"), ("consumer ", "load.r")] {
        let lines = include_str!("kafka_properties.txt").lines().filter_map(|line| line.strip_prefix(kind));
        properties.extend(lines.flat_map(str::split_whitespace).map(|name| (table, name)));
    }
    assert!(properties.len() > 600);

    let unchanged = with_sets(&[]).unwrap().scenario.resolved();
    let mut silent = Vec::new();
    for (table, name) in properties {
        let transaction = if name == "transaction.timeout.ms" { "load.w.transaction=2" } else { "name=base" };
        match with_sets(&[&format!("{table}.config.\"{name}\"=7"), transaction]) {
            // A value is only validated if the property is modelled. Addresses and ids are refused by name.
            Err(rejection) => {
                let is_unknown = codes(&rejection.problems).contains(&code::UNKNOWN_PROPERTY);
                assert!(!is_unknown || table == "cluster" && ignored_server_property(name, "7").is_none(), "{name}");
            }
            Ok(Reading { scenario, .. }) if scenario.resolved() != unchanged => {
                assert!(scenario.ignored().is_empty(), "{name}");
            }
            Ok(Reading { scenario, .. }) if scenario.ignored().is_empty() => silent.push(name),
            Ok(Reading { scenario, .. }) => assert!(name.starts_with(scenario.ignored()[0].trim_end_matches('*'))),
        }
    }
    silent.retain(|name| ignored_property(name, "7").is_some());
    assert!(silent.is_empty(), "{silent:?}");
}

#[test]
fn a_latin1_byte_in_a_named_file_is_an_error_only_in_a_value() {
    let scenario = format!("{BASE}cluster.brokers = 3\n");
    let read =
        |set: &str, file| crate::read_with("base.toml", scenario.as_bytes(), &[set.to_owned()], Some(&OneFile(file)));
    let cases: [(&str, &[u8], &[u8]); 3] = [
        ("hardware.profile=file:f", b"name = 'small' # Gr\xf6\xdfe\n", b"name = 'gro\xdf'\n"),
        ("cluster.properties=f", b"# Gr\xf6\xdfe\nnum.partitions=3\n", b"broker.rack=K\xf6ln\n"),
        ("load.w.lines=file:f", b"K\xc3\xb6ln\n", b"K\xf6ln\n"),
    ];

    for (set, accepted, malformed) in cases {
        if let Err(rejection) = read(set, accepted) {
            panic!("{set}: {}", rejection.problems.render(&rejection.source, false));
        }
        let rejection = read(set, malformed).expect_err(set);
        assert_eq!((rejection.source.path.as_str(), codes(&rejection.problems)), ("f", vec![code::NOT_UTF8]));
    }
}

#[test]
fn a_default_or_a_property_of_another_client_is_not_named() {
    let sets = ["remote.log.storage.system.enable=false", "load.w.config.max.poll.records=5", "load.r.config.acks=1"];
    assert!(with_sets(&sets).unwrap().scenario.omissions().is_empty());
}

#[test]
fn values_that_java_refuses_or_treats_differently_get_a_warning() {
    let warns = |set: &str| codes(&with_sets(&[set]).unwrap().problems).contains(&code::UNLIKE_JAVA);
    for set in [
        "load.w.config.delivery.timeout.ms=30004",
        "load.w.config.max.in.flight.requests.per.connection=6",
        "load.r.config.fetch.max.wait.ms=0",
        "load.r.config.fetch.max.wait.ms=20000",
        "load.r.config.partition.assignment.strategy=CooperativeStickyAssignor,RangeAssignor",
        r#"load.r={ protocol = "consumer", config."session.timeout.ms" = 9000 }"#,
    ] {
        assert!(warns(set), "{set}");
    }
    assert!(!warns("load.w.config.delivery.timeout.ms=30005") && !warns("load.w.timeout=1s"));
    assert!(!warns(r#"load.w={ request_timeout = "1s", config."delivery.timeout.ms" = 2000 }"#));
}

#[test]
fn a_replica_selector_is_never_added_to_a_file_and_is_otherwise_named() {
    let of_file = read(BASE, &["cluster.properties=f", "load.r.rack=east"], "broker.rack=east").unwrap().scenario;
    assert!(!node::config(&crate::good(&of_file.resolved()), "b1").unwrap().rack_aware_reads);

    let omissions = with_sets(&["load.r.rack=b1"]).unwrap().scenario.omissions();
    assert!(omissions[0].label == "added" && omissions[0].excerpt().contains("replica.selector.class"));
}

#[test]
fn an_assignment_holds_until_the_command_line_changes_what_it_is_for() {
    let text = format!("{}cluster.brokers = 4\n", BASE.replace(".t = {}", r#".t.assignment = "1:2, b2:b3""#));
    let topic = |set: &str| {
        let scenario = crate::good(&read(&text, &[set], "").unwrap().scenario.resolved());
        (scenario.topics[0].partitions, scenario.topics[0].replicas.value, scenario.assignment("t").is_some())
    };
    assert_eq!(topic("cluster.brokers=4"), (2, 2, true));
    assert_eq!(topic("topics.t.partitions=9"), (9, 2, true));
    assert_eq!(topic("cluster.brokers=5"), (2, 2, false));
    assert_eq!(topic("topics.t.replicas=3"), (2, 3, false));

    for wrong in ["1:1", "1:2,3", "0:1", "1:4", "1,,2", "c1"] {
        assert!(with_sets(&[&format!("topics.t.assignment='{wrong}'")]).is_err(), "{wrong}");
    }
}

#[test]
fn a_delivery_timeout_that_a_driver_does_not_ask_for_is_named() {
    let is_named = |property: &str, set: &str| {
        let workload = include_bytes!("../../../../../../examples/workloads/steady.yaml");
        let driver = format!("driverClass: kafka.Driver\nproducerConfig: |\n  {property}\n");
        let sets = ["driver=d.yaml", set].map(str::to_owned);
        let scenario = crate::read_with("w.yaml", workload, &sets, Some(&OneFile(driver.as_bytes()))).unwrap().scenario;
        scenario.omissions().iter().any(|it| it.sentence().contains("delivery.timeout.ms=20000"))
    };
    assert!(is_named("acks=all", "topics=1"));
    assert!(!is_named("delivery.timeout.ms=20000", "topics=1") && !is_named("acks=all", "cluster.conduct=kafka"));
}
