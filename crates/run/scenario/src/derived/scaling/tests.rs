//! Tests of the factors and of the scaled-down scenario.

use std::time::Duration;

use super::properties::rule_of;
use crate::derived::hardware::machine_of;
use crate::parse::client_properties::PROPERTIES;
use crate::parse::property::{PropertyOf, names};
use crate::{Resolution, ScaleChoice, Scenario, good, key_reference, read};

const LARGE: &str = r#"schema = 2
name = "large"
about = "A hundred MB a second."
scale = { records = 1000 }
cluster.brokers = 3
topics.t = { partitions = 4, replicas = 3, config = { "retention.bytes" = 1000000000 } }
load.w = { produce = "t", rate = "200k/s", record = "512B" }
load.r = { consume = "t", group = "g", process = "10us" }
timeline.phases = [{ name = "work", for = "10s" }]
expect = {}
"#;

/// Makes it an hour on six brokers, with 600 partitions and 100 clients.
const WIDE: [&str; 6] = [
    "scale=auto",
    "cluster.brokers=6",
    "topics.t.partitions=600",
    "load.w.clients=50",
    "load.r.clients=50",
    "timeline.phases.work.for=60min",
];

fn with(sets: &[&str]) -> Scenario {
    let sets = Vec::from_iter(sets.iter().map(|set| (*set).to_owned()));
    read("large.toml", LARGE.as_bytes(), &sets).expect("a good scenario").scenario
}

fn wide(sets: &[&str]) -> Scenario {
    with(&[&WIDE, sets].concat())
}

#[test]
fn a_scaled_run_has_the_utilization_and_the_bytes_of_its_file() {
    let real = good(LARGE);
    assert_eq!(real.factors().bytes, 63);
    let small = real.scaled_down();
    assert_eq!(small.factors(), real.factors());
    let text = small.resolved();
    for line in [r#"rate = "200/s""#, r#"record = "8127B""#, r#"process = "10ms""#, "= 15873016"] {
        assert!(text.contains(line), "{line}\n{text}");
    }

    let dirty = |scenario| machine_of(scenario, "b1").drive.unwrap().dirty;
    assert_eq!(dirty(&small), dirty(&real) / 63);
    assert_eq!(machine_of(&small, "b1").card, machine_of(&real, "b1").card);
}

#[test]
fn a_poll_keeps_its_share_of_the_poll_interval() {
    let small = good(LARGE).scaled_down();
    let shape = &small.loads[1].options.shape;
    assert_eq!(shape.number("max.poll.records"), Some(1));
    assert_eq!(shape.number("max.poll.interval.ms"), Some(600_000));
}

#[test]
fn records_grow_only_within_the_limit_of_their_topic() {
    assert_eq!(with(&["scale.records=10"]).factors().bytes, 1);
    assert_eq!(with(&["topics.t.config.max.message.bytes=2048"]).factors().bytes, 500);
    assert_eq!(with(&["load.w.record=100KiB"]).factors().bytes, 1_000);
}

#[test]
fn the_resolved_scenario_keeps_the_scale_and_the_real_rates() {
    let text = with(&["scale.brokers=4"]).resolved();
    assert!(text.contains("[scale]\nrecords = 1000\nbrokers = 4") && text.contains("200k/s"), "{text}");
    assert_eq!(good(&text).resolved(), text);

    for (sets, choice) in [
        (&["scale.records=1"][..], ScaleChoice::Explicit),
        (&["scale=auto"], ScaleChoice::Automatic),
        (&["scale=auto", "scale.budget=5s"], ScaleChoice::Automatic),
    ] {
        let scenario = with(sets);
        assert_eq!(scenario.scale.choice, choice);
        assert_eq!(good(&scenario.resolved()).scale, scenario.scale);
    }
}

#[test]
fn defaults_and_the_values_of_faults_are_scaled() {
    let faults = r#"timeline.faults=[{ at = "1s", alter_config = "t", config = { "retention.bytes" = 63000 } },
        { at = "2s", disk_full = "b1", after = "63MiB", for = "1s" }]"#;
    let small = with(&[faults]).scaled_down();
    assert_eq!(small.cluster.config["replica.fetch.max.bytes"], "16644");
    assert_eq!(small.topics[0].config["internal.segment.bytes"], "17043521");
    let text = small.resolved();
    assert!(text.contains("\"retention.bytes\" = 1000 ") && text.contains("after = \"1MiB\""), "{text}");
}

/// Whether the name of a property suggests that it counts bytes or records.
fn is_an_amount(name: &str) -> bool {
    let words = ["bytes", "buffer.size", "batch.size", "request.size", "memory", ".rate", "messages"];
    words.iter().any(|word| name.contains(word))
}

#[test]
fn every_broker_and_topic_property_in_bytes_has_a_rule() {
    let all = [PropertyOf::Node, PropertyOf::Topic].into_iter().flat_map(names);
    let missing = Vec::from_iter(all.filter(|name| is_an_amount(name) && rule_of(name).is_none()));
    assert!(missing.is_empty(), "add {missing:?} to `rule_of`");
}

/// The keys and client properties in bytes that are scaled, each with an option that sets it.
const SCALED_KEYS: &[(&str, &str)] = &[
    ("initial_size", "topics.t.initial_size=777777B"),
    ("record", "load.w.record=777777B"),
    ("batch", "load.w.batch=777777B"),
    ("buffer.memory", "load.w.config.buffer.memory=777777"),
    ("fetch", "load.r.fetch=777777B"),
    ("fetch_min", "load.r.fetch_min=777777B"),
    ("fetch_max", "load.r.fetch_max=777777B"),
    ("dirty", "hardware.disk.dirty=777777B"),
    ("cache", "hardware.disk.cache=777777B"),
    ("read_mib_s", "hardware.disk.read_mib_s=777"),
    ("write_mib_s", "hardware.disk.write_mib_s=777"),
    ("max_mib_s", "hardware.disk.max_mib_s=777"),
];

/// The network keeps its real sizes. The others apply to a single batch, request or page.
const UNSCALED_KEYS: &[&str] =
    &["mbit_s", "send.buffer.bytes", "receive.buffer.bytes", "sendfile", "max.request.size", "batch.size"];

#[test]
fn every_key_and_client_property_in_bytes_has_a_rule() {
    let reference = key_reference();
    let rows = reference.lines().filter_map(|line| line.strip_prefix("| `")?.split_once("` | "));
    let keys = rows.filter(|(name, values)| values.starts_with("size") || name.ends_with("_s")).map(|(name, _)| name);
    let properties = PROPERTIES.iter().filter(|it| it.key.is_empty() && is_an_amount(it.name)).map(|it| it.name);
    for name in keys.chain(properties) {
        let is_scaled = SCALED_KEYS.iter().any(|(key, _)| *key == name);
        assert!(is_scaled || UNSCALED_KEYS.contains(&name), "`{name}` needs a scaling rule");
    }

    let has_real_value = |scenario: &Scenario| {
        let values = format!("{:?}", (&scenario.loads, &scenario.topics, machine_of(scenario, "b1")));
        values.contains("777777") || values.contains(&(777 << 20).to_string())
    };
    for (name, set) in SCALED_KEYS {
        let real = wide(&[set]);
        assert!(has_real_value(&real) && !has_real_value(&real.scaled_down()), "{name}");
    }
}

#[test]
fn a_scenario_within_its_budget_is_not_reduced() {
    let light = with(&["scale=auto", "load.w.rate=100/s"]);
    assert_eq!(light.scaled_down(), light);
    assert_eq!(light.resolution(None), Resolution::default());
}

#[test]
fn fewer_partitions_and_clients_keep_utilization_and_total_sizes() {
    let real = wide(&[]);
    let small = real.scaled_down();
    let bytes = small.factors().bytes as f64;
    let topic = &small.topics[0];
    let writer = &small.loads[0];
    let reader = &small.loads[1];
    assert!(topic.partitions < 100 && topic.partitions.is_multiple_of(6) && reader.clients < 10);
    assert!(small.factors().cost < Duration::from_secs(60));

    let assert_near = |value: f64, expected: f64| assert!((value / expected - 1.0).abs() < 0.01, "{value} {expected}");
    let pace = writer.pace().unwrap();
    let rate = pace.rate as f64 / 1e3;
    let process = reader.options.shape.handling.time.as_ref().unwrap().median() as f64 / 1e9;
    assert_near(rate * process / f64::from(reader.clients), 0.04);
    assert_near(rate * (pace.record + 9) as f64 * bytes, 200e3 * 521.0);
    assert_near(topic.config["retention.bytes"].parse::<f64>().unwrap() * f64::from(topic.partitions) * bytes, 600e9);
    let buffer = writer.options.shape.number("buffer.memory").unwrap() * u64::from(writer.clients);
    assert_near(buffer as f64 * bytes, f64::from(50 << 25));
}

#[test]
fn what_decides_the_answer_is_not_reduced() {
    for set in [
        "load.w.keys=zipf(1000000, 1.1)",
        "load.w.keys=uniform(1000)",
        r#"timeline.faults=[{ at = "1s", kill = "r-40", restart_after = "1s" }]"#,
        r#"timeline.faults=[{ at = "1s", kill = "leader(t/599)", restart_after = "1s" }]"#,
        r#"timeline.faults=[{ at = "1s", reassign = "t" }]"#,
    ] {
        let small = wide(&[set]).scaled_down();
        assert_eq!((small.topics[0].partitions, small.loads[1].clients), (600, 50), "{set}");
    }
}

#[test]
fn a_small_topic_beside_a_busy_one_has_its_own_factor() {
    let real = with(&[
        "scale=auto",
        "topics.mails={ partitions = 30, replicas = 3 }",
        r#"load.shop={ produce = "mails", rate = "400/s", keys = "seq" }"#,
        r#"load.mailers={ consume = "mails", group = "m", clients = 30, process = "40ms" }"#,
    ]);
    let factors = real.factors();
    assert!(factors.records_of("t") > 10 && factors.records_of("mails") == 1, "{factors:?}");
    assert_eq!(real.resolution(Some("mails")).records, 0);
    assert!(real.resolution(Some("t")).records >= factors.records_of("t"));
}

#[test]
fn merged_consumers_fetch_about_a_second_of_their_quota() {
    let real = wide(&["security.quotas.r.consumer_byte_rate=50MB/s"]);
    let fetch_max = real.scaled_down().loads[1].options.shape.fetch_max.unwrap() * real.factors().bytes;
    assert!((45_000_000..55_000_000).contains(&fetch_max), "{fetch_max}");
}

#[test]
fn drawn_sizes_keep_their_mean_and_a_batch_of_the_largest_fits_the_buffer() {
    for sizes in [
        "quantiles(p0=500B, p89.99=500B, p90=55KiB, p99.99=55KiB)",
        "lognormal(p50=1KiB, p99=32KiB)",
        "quantiles(p0=100B, p99.99=50kB)",
    ] {
        let real = wide(&[&format!("load.w.record={sizes}"), "load.w.rate=20k/s", "load.w.clients=1"]);
        let factors = real.factors();
        let small = real.scaled_down();
        let shape = &small.loads[0].options.shape;

        let real_mean = real.loads[0].options.shape.mean_drawn_size().unwrap();
        let expected = super::sizes::grown(&factors, "t", real_mean as u64) as f64;
        let mean = shape.mean_drawn_size().unwrap();
        assert!((mean / expected - 1.0).abs() < 0.02, "{sizes}: {mean} instead of {expected}");

        let batch = factors.batching_of("t").unwrap().max_records * shape.sizes.as_ref().unwrap().at(990_000);
        assert!(batch <= shape.number("buffer.memory").unwrap(), "{sizes}: {batch} in {:?}", shape.config);
    }
}
