//! Workloads and drivers of the OpenMessaging Benchmark, and the metrics that its users know.

use serde_json::Value;

use super::support::{Workdir, folder, words};
use super::{elsewhere, text};

const DRIVER: &str = include_str!("../../../../../examples/workloads/driver.yaml");

/// Two topics with two subscriptions each. The groups form in the warm-up.
const WORKLOAD: &str = "name: Small\ntopics: 2\npartitionsPerTopic: 2\nmessageSize: 1024\nsubscriptionsPerTopic: 2\n\
                        consumerPerSubscription: 1\nproducersPerTopic: 1\nproducerRate: 100\n\
                        warmupDurationMinutes: 0.1\ntestDurationMinutes: 0.35\n";

fn workdir(driver: &str) -> Workdir {
    let workdir = Workdir::new();
    workdir.write("w.yaml", WORKLOAD);
    workdir.write("d.yaml", driver);
    workdir
}

/// What a command prints, with its warnings and errors.
fn all_output(workdir: &Workdir, command: &str, code: i32) -> String {
    let output = elsewhere(&workdir.path(""), &command.split_whitespace().collect::<Vec<_>>());
    let printed = text(&output.stderr) + &text(&output.stdout);
    assert_eq!(output.status.code(), Some(code), "{command}\n{printed}");
    printed
}

fn numbers(list: &Value) -> Vec<f64> {
    list.as_array().unwrap().iter().map(|number| number.as_f64().unwrap()).collect()
}

#[test]
fn a_driver_goes_to_all_topics_and_loads_and_the_command_line_wins() {
    let workdir = workdir(&DRIVER.replace("Factor: 3", "Factor: 4").replace("acks=all", "request.timeout.ms=7000"));
    let plan = words(&all_output(&workdir, "explain w.yaml --driver d.yaml --set load.producers-1.linger=3ms", 0));
    for (part, times) in [
        ("brokers = 4", 1),
        ("replicas = 4", 2),
        ("\"min.insync.replicas\" = ", 2),
        ("linger = \"10ms\"", 1),
        ("linger = \"3ms\"", 1),
        ("batch = \"256KiB\"", 2),
        ("request_timeout = \"7s\"", 2),
        ("request_timeout = \"1min\"", 4),
        ("fetch = \"4MiB\"", 4),
        ("warning", 0),
    ] {
        assert_eq!(plan.matches(part).count(), times, "{part} in {plan}");
    }
    workdir.run("check w.yaml --driver d.yaml --brokers 3", 2, "lower it with `--set replicationFactor=3`");
    workdir.run("check w.yaml --driver d.yaml --brokers 3 --set replicationFactor=3", 0, "ok");
}

#[test]
fn what_a_driver_says_in_vain_is_named_and_its_secrets_are_not_shown() {
    let common = "bootstrap.servers=localhost:9092\n  security.protocol=SASL_SSL\n  \
                  sasl.jaas.config=Plain required \\\n    password=\"hunter2\";\n  lingr.ms=1\n  \
                  send.buffer.bytes=1\n  ssl.key.password=hunter2";
    let driver = DRIVER.replace("request.timeout.ms=60000", common) + "  enable.auto.commit=false\nreset: true\n";
    let workdir = workdir(&driver);
    let printed = all_output(&workdir, "run w.yaml --driver d.yaml --seed 1 --set testDurationMinutes=0.02", 0);
    for part in [
        "bootstrap.servers: `--on kafka:HOST:PORT`",
        "send.buffer.bytes: ",
        "enable.auto.commit: ",
        "reset: ",
        "d.yaml:13: unknown Kafka client property `lingr.ms`",
        "--command-config",
        "security.protocol, sasl.jaas.config, ssl.key.password",
    ] {
        assert!(printed.contains(part), "{part} in {printed}");
    }
    assert!(!printed.contains("hunter2"), "{printed}");
    for file in ["result.json", "scenario.resolved.toml", "report.html", "openmessaging.json"] {
        assert!(!workdir.read(&format!("{}/{file}", folder(&printed))).contains("hunter2"), "{file}");
    }
    // An error shows lines of the file.
    for (old, new) in [("send.buffer.bytes=1", "retries=many"), ("  lingr.ms=1", "lingr"), ("commonConfig: |", "x: |")]
    {
        workdir.write("d.yaml", &driver.replace(old, new));
        let printed = all_output(&workdir, "check w.yaml --driver d.yaml", 2);
        assert!(printed.contains("d.yaml:") && !printed.contains("hunter2"), "{printed}");
    }
}

#[test]
fn mistakes_have_their_places_in_the_driver() {
    for (old, new, place, problem) in [
        ("linger.ms=10", "linger.ms=soon", "d.yaml:12:13", "`linger.ms` cannot be `soon`"),
        ("replicas=2", "replicas=two", "d.yaml:7:23", "`min.insync.replicas` cannot be `two`"),
        ("timeout.ms=60000", "timeout.ms=-1", "d.yaml:9:22", "`request.timeout.ms` cannot be `-1`"),
        ("producerConfig", "producerConf", "d.yaml:10:1", "did you mean `producerConfig`?"),
        (
            "kafka.KafkaBenchmarkDriver",
            "pulsar.Pulsar\nclient:\n  a: b",
            "d.yaml:3:14",
            "`Pulsar` is not a Kafka driver",
        ),
    ] {
        let printed = all_output(&workdir(&DRIVER.replace(old, new)), "check w.yaml --driver d.yaml", 2);
        assert!(printed.contains(place), "{printed}");
        assert_eq!(printed.matches(problem).count(), 1, "{printed}");
    }
    let workdir = workdir(DRIVER);
    workdir.run("check w.yaml --driver none.yaml", 2, "cannot be read");
    workdir.run("check w.yaml --driver w.yaml", 2, "this is a workload");
    workdir.run("check d.yaml", 2, "pass it with --driver");
    workdir.run("check echo --driver d.yaml", 2, "--driver applies only to");
}

#[test]
fn a_run_has_the_metrics_of_the_benchmark_and_its_command_repeats_the_driver() {
    let workdir = workdir(DRIVER);
    let printed = workdir.run("run w.yaml --driver d.yaml --seed 1", 0, "Pub rate   100.0 msg/s / 0.1 MB/s");
    let file = workdir.json(&format!("{}/openmessaging.json", folder(&printed)));
    assert_eq!([&file["workload"], &file["driver"], &file["verdict"]], ["small", "d", "PASS"]);
    for (key, rate) in [("publishRate", 100.0), ("consumeRate", 200.0), ("publishErrorRate", 0.0)] {
        let rates = numbers(&file[key]);
        assert!(rates.len() == 2 && rates.iter().all(|it| (it - rate).abs() < 1.0), "{key}: {rates:?}");
    }
    assert!(numbers(&file["backlog"]).iter().all(|records| *records < 10.0), "{file}");
    // Each record lingers alone.
    for key in ["aggregatedPublishLatency50pct", "aggregatedEndToEndLatency75pct"] {
        assert!((10.0..13.0).contains(&file[key].as_f64().unwrap()), "{key}: {}", file[key]);
    }
    let again = printed.lines().find_map(|line| line.strip_prefix("again  simctl ")).unwrap();
    assert!(again.contains("--expect trace:"), "{again}");
    // A shell would remove the quotes.
    workdir.run(&again.replace('\'', ""), 0, "PASS");
}

#[test]
fn a_reduced_run_reports_the_sizes_of_the_file() {
    let workdir = workdir(DRIVER);
    let sizes = "messageSizeDistribution:\n  \"100B-1KB\": 6\n  \"1KB-10KB\": 3\n  \"10KB-100KB\": 1";
    let workload = WORKLOAD.replace("messageSize: 1024", sizes).replace("producersPerTopic: 1", "producersPerTopic: 2");
    workdir.write("w.yaml", &workload.replace("Rate: 100", "Rate: 1000"));
    let printed = workdir.run("run w.yaml --seed 1 --set scale.records=20", 0, "msg/s / 7.3 MB/s");
    let file = workdir.json(&format!("{}/openmessaging.json", folder(&printed)));
    assert_eq!([&file["messageSize"], &file["producersPerTopic"]], [7_661, 2]);
}

#[test]
fn a_backlog_counts_once_for_each_subscription() {
    let workdir = workdir(DRIVER);
    // 2,048 records wait for two subscriptions each, after 20.5 s.
    let sets = "--set consumerBacklogSizeGB=0.00390625 --set consumerOnly=true --set warmupDurationMinutes=0";
    let printed = workdir.run(&format!("run w.yaml --seed 1 {sets}"), 0, "");
    let backlog = numbers(&workdir.json(&format!("{}/openmessaging.json", folder(&printed)))["backlog"]);
    assert!((1_990.0..2_010.0).contains(&backlog[0]), "{backlog:?}");
}

/// A link takes 1 Mbit/s, which are at most 122 records a second.
const NARROW: &str = "--seed 1 --brokers 1 --set topics=1 --set hardware.link.mbit_s=1 --set subscriptionsPerTopic=1 \
                      --set load.producers-0.config.buffer.memory=65536 --max-run-memory 64GiB";

#[test]
fn at_full_speed_the_throughput_is_the_capacity_and_the_latency_that_of_the_buffer() {
    let workdir = workdir(DRIVER);
    let printed = workdir.run(&format!("run w.yaml {NARROW} --set producerRate=10000000"), 0, "");
    let file = workdir.json(&format!("{}/openmessaging.json", folder(&printed)));
    assert!(numbers(&file["publishRate"]).iter().all(|rate| (110.0..123.0).contains(rate)), "{printed}");
    assert!(file["aggregatedPublishLatencyMax"].as_f64().unwrap() < 1_000.0, "{printed}");
}

#[test]
fn a_held_rate_is_that_of_the_consumers_if_they_are_slower() {
    let workdir = workdir(DRIVER);
    let sets = "--set topics=1 --set subscriptionsPerTopic=1 --set messageSize=100 --set load.sub-0-0.process=2ms \
                --set producerRate=0 --set holdRate=true --set warmupDurationMinutes=0.7 --set testDurationMinutes=0.7";
    let limits = "--max-run-memory 64GiB";
    let printed = workdir.run(&format!("run w.yaml --seed 1 --brokers 1 {sets} {limits}"), 0, "");
    let rates = numbers(&workdir.json(&format!("{}/openmessaging.json", folder(&printed)))["publishRate"]);
    let mean = rates.iter().sum::<f64>() / rates.len() as f64;
    assert!(rates.len() == 4 && (400.0..520.0).contains(&mean), "{rates:?}");
}

#[test]
fn on_real_brokers_full_speed_runs_until_it_has_written_its_bytes() {
    let workdir = workdir(DRIVER);
    let run = "run w.yaml --on local --brokers 1 --set subscriptionsPerTopic=0 --set warmupDurationMinutes=0";
    workdir.run(&format!("{run} --set producerRate=0 --dry-run"), 0, "sustainable: ");
    let fast = "--set producerRate=10000000 --set testDurationMinutes=10 --max-bytes 100MiB";
    let printed =
        words(&workdir.run(&format!("{run} {fast}"), 4, "the run stopped early at the write limit of 100MiB"));
    assert!(printed.contains("The load generator") && !printed.contains("overloaded:"), "{printed}");
}
